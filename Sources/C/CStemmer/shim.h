#include <libstemmer.h>
#include <math.h>
#include <stdlib.h>
#include <time.h>

// <time.h> declares it only for X/Open, which a module cannot ask for.
char *strptime(const char *text, const char *pattern, struct tm *parts);
