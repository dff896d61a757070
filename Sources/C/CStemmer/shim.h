#include <libstemmer.h>
#include <math.h>
#include <stdlib.h>
#include <time.h>
