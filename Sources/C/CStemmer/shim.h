#include <libstemmer.h>
#include <math.h>
