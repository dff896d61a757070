"""A Redis connection that checks replies, and never waits for one without a limit."""

from collections.abc import Sequence
from typing import Any

from harness import resp
from harness.checks import ReplyError

Command = Sequence[str | int]
REPLY_SECONDS_MAX = 30

REFUSED = "refused"
TOO_SLOW = "too slow"
FAILED = "failed"


class NotMeasured(Exception):
    """Why there is no figure. `verdict` is short enough for a cell of a table."""

    def __init__(self, verdict: str, reason: str) -> None:
        super().__init__(f"{verdict}: {reason}")
        self.verdict = verdict


class Connection(resp.Connection):
    """Cannot be used again after it has raised `NotMeasured`."""

    def __init__(self, address: tuple[str, int]) -> None:
        try:
            super().__init__(address, REPLY_SECONDS_MAX, as_text=True)
        except OSError as error:
            raise NotMeasured(FAILED, f"cannot connect: {error}") from error

    def pipeline(self, commands: Sequence[Command]) -> list[Any]:
        """Sends all commands before it reads, so their replies must be short."""
        self.send(commands)
        return self._replies(commands)

    def send(self, commands: Sequence[Command]) -> None:
        try:
            self.socket.sendall(b"".join(resp.encode(*command) for command in commands))
        except OSError as error:
            raise NotMeasured(FAILED, f"{commands[0][0]}: {error}") from error

    def _replies(self, commands: Sequence[Command]) -> list[Any]:
        name = commands[0][0]
        try:
            return [self.read() for _ in commands]
        except ReplyError as error:
            raise NotMeasured(REFUSED, f"`{error}`") from error
        except TimeoutError as error:
            reason = f"no reply to {name} in {REPLY_SECONDS_MAX} s"
            raise NotMeasured(TOO_SLOW, reason) from error
        except (OSError, ValueError) as error:
            raise NotMeasured(FAILED, f"{name}: {error}") from error

    def expect(self, command: Command, expected: object) -> None:
        self.send([command])
        self.expect_last([command], expected)

    def expect_last(self, commands: Sequence[Command], expected: object) -> None:
        """Reads the replies to commands that were sent, and checks the last one."""
        reply = self._replies(commands)[-1]
        if reply != expected:
            raise NotMeasured(
                FAILED, f"{commands[-1][0]} replied {reply!r:.80} instead of {expected!r:.80}")
