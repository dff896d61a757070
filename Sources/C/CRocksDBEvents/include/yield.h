// Lets other threads run during long work.
//
// A low priority is not enough: Linux lets a running thread finish its slice, which can be 4 ms,
// while a thread that has just been woken waits. So long work yields every 0.1 ms. After a yield it
// runs for an eighth of the time that it was away, and so keeps a share of a saturated machine.

#ifndef MARTLET_YIELD_H
#define MARTLET_YIELD_H

#ifdef __cplusplus
extern "C" {
#endif

// Yields if the calling thread has run long enough. It should hold no lock.
void martlet_yield(void);

// The same if the thread's priority has been lowered: for code that requests use too.
void martlet_yield_in_background(void);

// `options` is a rocksdb_options_t. Flushes and compactions yield between the blocks they write.
void martlet_options_yield_between_blocks(void *options);

#ifdef __cplusplus
}
#endif

#endif
