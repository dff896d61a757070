/// Every seed that has ever broken a rule. `SimulationTests` runs them all.
///
/// Add a seed when its cause is fixed. What a seed draws changes with the simulator and the engine,
/// so a product fault also needs a test of its own.
enum RegressionSeeds {
    static let all: [UInt64] = [
        // A command that had written before a flush, and was started again, was rejected.
        121_002_569, 121_002_873,
        // A client's context of a purged key was taken for writes that the node had forgotten.
        300_010_978,
        // A superseding value was counted under the expiry of another.
        536, 2152,
        // Checkers were misled by former members, a read beside a purge, a PERSIST held by a
        // fallback node, and the correct clock of a node that was no member yet.
        906_442, 932_318, 1_391_788_855, 1_391_790_572, 440_002_030, 440_022_916,
        // Named in the commits that fixed them.
        602_931, 660_309, 1_100_094, 1_103_881, 1_103_986, 1_104_069, 950_006_774,
        // A move that was still advancing exceeded a limit on the sum of all steps.
        4_289_211_627,
        // A lost record's digest was subtracted from its tree twice.
        3030,
        // Reads that queued behind a command from before a move exceeded the request bound.
        1249,
        // A restored node took the watermark of a replica that keeps fewer keys than another.
        9043,
        // It took a report about one part of a split partition for the whole.
        113_799_475,
        // The check of a last copy was not repeated, and its move never ended.
        113_799_699,
        // Two replicas that had missed a purge waited for a corrupt third, and it for them.
        638_428_735,
        // An overwrite that a read had shown was ranked above a value that had arrived later.
        113_799_170,
        // Checkers were wrong about RESTORE after a flush, the period of anti-entropy, and a lost
        // write that a backup still had.
        113_799_572, 113_799_979, 638_428_347, 113_799_516, 638_428_435,
        700_000_822, 730_001_114, 730_001_218,
        // A key with two corrupt copies was never repaired.
        113_799_919, 700_001_353,
        // A command overtook those of its connection when their node ceased to be a primary.
        700_000_886,
        // A checker took the retirement of a former member's actors for a loss.
        720_000_938,
        // A write was repeated after a flush, behind a later one.
        700_001_171,
        // Checkers judged an unverified replica, and a tree that had yet to be counted again. The
        // driver took a majority of the voters.
        700_000_837, 700_000_223, 700_001_096,
        // A client's context of a purged key, later than another such context, looked like amnesia.
        740_003_141,
        // A checker judged an unverified replica that withdrew a purged value. The driver left no
        // replica that knew of a purge, and expected a restored member to know a later voter.
        740_003_552, 740_002_864, 740_001_598,
        // Checkers or the driver were wrong about: a flush beside pipelines or a move, a power loss
        // between two replies, a hint for a lost member, a restored single node, a purge and a
        // store in one event, and a backup taken while a partition was streamed.
        19, 23, 46, 47, 54, 57, 68, 75, 76, 91, 93, 1039, 1129, 1172, 5021, 5037, 5120,
        // The driver delivered a join response to the older build that had replaced the sender.
        760_000_153, 760_000_582, 760_001_143,
        // The driver let a joining node announce the lowest feature level in runs with collections.
        1007, 1074,
        // A checker demanded monotonic reads of a write that had failed during a move.
        1107,
        // An expiry was stored in a partition that had just moved away.
        820_004_965, 820_006_430, 820_008_350,
        // A paused node kept a request from before the stages of a move that had not waited for it.
        820_004_013,
        // A checker judged a watermark after the clock had stepped back beyond the drift bound.
        820_009_447,
        // Hints for a forgotten member waited out their backoff, and held up a move.
        820_009_553,
        // A checker missed an expired value that a concurrent increment had displaced.
        830_001_063, 830_006_660,
        // A checker demanded one order although a deletion had uncovered a concurrent sibling.
        830_002_013,
        // Checkers were wrong about: a deletion that a flush made run twice, a partition that a
        // node was receiving at its start, a fallback's merged hints, and a restored only replica.
        830_005_554, 830_006_469, 830_007_841, 830_009_192,
        // A second repair of a corrupt record overwrote what had been stored since the first.
        830_008_900,
        // A read ignored the hold during an empty cluster's change of placement.
        830_009_693,
        // A wiped founder took itself for the only voter after installing the first snapshot.
        830_009_560,
        // Checkers were wrong about: an expiring value that a sloppy quorum had, and a value whose
        // successor a restored replica has forgotten.
        2_100_000_696, 2_100_002_435,
        // Of three racing SETs, one lifted another's value, which had been shown and replaced.
        2_100_004_019,
        // A checker held a node to a deleted value's timestamp after the common clock went back.
        2_100_005_690,
        // Without a leader, a joiner that had been downgraded got a topology of a higher level.
        2_200_000_396,
        // A scan at r = 1 skipped a leaf from which a scrub had removed an unreadable record.
        2_200_000_601,
        // A home that had evicted its key did not repeat a turn that had come too early.
        2_200_001_194,
        // A transaction got a lock that it had requested before its driver restarted.
        2_400_000_345,
        // After an unnoticed rollback, an empty partition never regained its purge watermark.
        2_400_001_382,
        // A restored only voter did not wait for a member that its log had not made a learner.
        2_400_001_880,
        // The run swept only once, although a shard had no room for the loads.
        2_400_001_932,
        // A change that only reordered replicas released the locks of a prepared transaction.
        2_500_001_029,
    ]
}
