"""Tests the endurance run's check for leaks."""

import unittest

from .growth import DESCRIPTORS, DISK, MEMORY


def disk_use(kept, written):
    """An hour of samples, one a second, with a WAL that is dropped every minute."""
    samples = [kept(second) + written(second) * (second % 60) / 60 for second in range(3600)]
    return [samples[:1200], samples[1200:2400], samples[2400:]]


class Growth(unittest.TestCase):
    def test_a_burst_of_writes_is_no_leak(self):
        thirds = disk_use(lambda _: 5, lambda second: 15 if 3000 < second < 3300 else 5)
        self.assertFalse(DISK.is_growing(thirds))

    def test_a_wiped_node_does_not_set_the_level(self):
        thirds = disk_use(lambda second: 0 if 1500 < second < 1530 else 5, lambda _: 5)
        self.assertFalse(DISK.is_growing(thirds))

    def test_a_leak_that_is_smaller_than_the_wal_is_found(self):
        self.assertTrue(DISK.is_growing(disk_use(lambda second: 5 + second / 360, lambda _: 15)))

    def test_a_wal_that_is_no_longer_dropped_is_found(self):
        thirds = disk_use(lambda second: 5 + max(0, second - 2400) / 12, lambda _: 5)
        self.assertTrue(DISK.is_growing(thirds))

    def test_memory_and_descriptors_are_judged_by_their_last_two_peaks(self):
        for resource in (MEMORY, DESCRIPTORS):
            self.assertFalse(resource.is_growing([[10], [100, 50], [50, 115]]))
            self.assertTrue(resource.is_growing([[200], [100, 50], [50, 125]]))


if __name__ == "__main__":
    unittest.main()
