// Prints the CPU-seconds that a plain loop takes to find the ten nearest of vectors in memory.
//
// Usage: nearest COUNT DIMENSIONS

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { BEST = 10, ROUNDS = 10 };

static float tenth_nearest(const float *all, size_t count, size_t dimensions, const float *query) {
  float best[BEST];
  for (int place = 0; place < BEST; ++place) best[place] = 1e30f;
  for (const float *vector = all; vector < all + count * dimensions; vector += dimensions) {
    float sum = 0;
    for (size_t index = 0; index < dimensions; ++index) {
      sum += (vector[index] - query[index]) * (vector[index] - query[index]);
    }
    for (int place = BEST - 1; place >= 0 && sum < best[place]; --place) {
      if (place + 1 < BEST) best[place + 1] = best[place];
      best[place] = sum;
    }
  }
  return best[BEST - 1];
}

int main(int argument_count, char **arguments) {
  if (argument_count != 3) return 2;
  const size_t count = strtoul(arguments[1], NULL, 10), dimensions = strtoul(arguments[2], NULL, 10);
  float *all = malloc(count * dimensions * sizeof *all);
  if (!all || count < ROUNDS) return 1;
  for (size_t index = 0; index < count * dimensions; ++index) all[index] = drand48();
  const clock_t start = clock();
  volatile float found = 0;
  for (int round = 0; round < ROUNDS; ++round) {
    found += tenth_nearest(all, count, dimensions, all + round * dimensions);
  }
  printf("%f\n", (double)(clock() - start) / CLOCKS_PER_SEC / ROUNDS);
  return 0;
}
