"""Failures and expectations."""


class Failure(Exception):
    """A check has failed."""


class ReplyError(Failure):
    """A server has sent an error reply."""


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failure(f"{what}: expected {wanted!r}, found {found!r}")


def expect_text(what: str, text: str, part: str) -> None:
    if part not in text:
        raise Failure(f"{what}: expected {part!r} in {text[-2000:]!r}")
