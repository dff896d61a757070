"""The checks of `tools/soak ordered` refuse wrong histories."""

import unittest

from harness import suites

from soaking import histories
from soaking.histories import NO_REPLY, NOT_DONE, UNKNOWN, Fault, Faults, Operation


def done(command: str, start: float, value: object = None, reply: object = None) -> Operation:
    return Operation("a", command, "key", start, start + 0.5, value, reply)


def failed(
    command: str, start: float, value: object = None, outcome: str = UNKNOWN, node: str = "a"
) -> Operation:
    return Operation(node, command, "key", start, start + 0.5, value, None, NO_REPLY, outcome)


class HistoryTests(unittest.TestCase):
    def queue(self, *history: Operation, is_orderly: bool = False) -> list[str]:
        faults = Faults([Fault("a", is_orderly, 10, 20)])
        return [kind for kind, _ in histories.check_queue(list(history), [], faults)]

    def test_outcomes(self) -> None:
        self.assertEqual(histories.outcome_of("ERR syntax error"), NOT_DONE)
        self.assertEqual(histories.outcome_of("NOQUORUM"), UNKNOWN)
        self.assertEqual(histories.outcome_of("ERR [outcome=not-done] [outcome=done]"), "done")

    def test_only_the_faulty_node_has_an_excuse(self) -> None:
        faults = Faults([Fault("a", False, 10, 20)])
        self.assertTrue(faults.excuses(failed("INCR", 9.9)))
        self.assertFalse(faults.excuses(failed("INCR", 21)))
        self.assertFalse(faults.excuses(failed("INCR", 15, node="b")))

    def test_repeated_and_refused_jobs(self) -> None:
        push, pop = done("LPUSH", 1, b"1"), done("RPOP", 2, reply=b"1")
        self.assertEqual(self.queue(push, pop), [])
        self.assertEqual(self.queue(push, pop, pop), ["jobs delivered twice"])
        self.assertEqual(self.queue(failed("LPUSH", 1, b"1"), pop), [])
        refused = failed("LPUSH", 1, b"1", NOT_DONE)
        self.assertEqual(self.queue(refused, pop), ["jobs that were not pushed"])

    def test_a_pop_excuses_one_job_that_it_can_have_taken(self) -> None:
        push, pop, lost = done("LPUSH", 1, b"1"), failed("RPOP", 11), ["jobs lost"]
        younger = done("LPUSH", 2, b"2")
        self.assertEqual(self.queue(push, pop), [])
        self.assertEqual(self.queue(push, pop, is_orderly=True), lost)
        self.assertEqual(self.queue(push, failed("RPOP", 11, node="b")), lost)
        self.assertEqual(self.queue(push, younger, pop), lost)
        self.assertEqual(self.queue(push, younger, done("RPOP", 3, reply=b"2"), pop), lost)
        self.assertEqual(self.queue(pop, done("LPUSH", 21, b"1")), lost)

    def test_counters(self) -> None:
        def check(final: int, *replies: int) -> list[str]:
            history = [done("INCR", time, reply=reply) for time, reply in enumerate(replies)]
            found = histories.check_counter([*history, failed("INCR", 0)], final)
            return [kind for kind, _ in found]

        self.assertEqual(check(2, 1, 2) + check(3, 1, 3), [])
        self.assertEqual(check(2, 1, 1), ["INCR replies given twice"])
        self.assertEqual(check(2, 2, 1), ["INCR replies that went back"])
        self.assertEqual(check(1, 1, 2) + check(4, 1, 2), ["wrong counters"] * 2)

    def test_registers(self) -> None:
        def check(reply: bytes | None) -> list[str]:
            writes = [failed("SET", 0, b"0"), done("SET", 1, b"1"), done("SET", 2, b"2")]
            found = histories.check_register([*writes, done("GET", 3, reply=reply)])
            return [kind for kind, _ in found]

        self.assertEqual(check(b"2") + check(b"0"), [])
        self.assertEqual(check(b"1") + check(None), ["stale reads"] * 2)
        self.assertEqual(check(b"3"), ["values that were not written"])

    def test_accounts(self) -> None:
        def check(x: int, y: int, *history: Operation) -> set[str]:
            return {kind for kind, _ in histories.check_accounts(list(history), {"x": x, "y": y})}

        changes = {"x": -5, "y": 5}
        sure, unsure = done("MULTI", 1, changes), failed("MULTI", 1, changes)
        self.assertEqual(check(-5, 5, sure) | check(-5, 5, unsure) | check(0, 0, unsure), set())
        self.assertEqual(check(0, 0, sure) | check(-10, 10, sure), {"wrong balances"})
        self.assertEqual(check(-5, 0, unsure), {"wrong totals"})
        self.assertEqual(check(0, 0, done("MGET", 1, reply=[b"-5", None])), {"wrong totals"})


if __name__ == "__main__":
    suites.main("python3 -m soaking.test_histories")
