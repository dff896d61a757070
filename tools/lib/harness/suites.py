"""The command line of every unittest suite."""

import argparse
import fnmatch
import sys
import unittest
from typing import NoReturn


def main(command: str, is_verbose: bool = False) -> NoReturn:
    """Runs the selected tests of the main module. A selector that selects none is an error."""
    parser = argparse.ArgumentParser(
        prog=command,
        epilog="A selector is the name of a class, or else a part of CLASS.TEST, in which * matches"
        " any text. Exit status: 0 all passed, 1 a test failed, 2 wrong usage.",
    )
    parser.add_argument("names", nargs="*", metavar="SELECTOR", help="run these tests (all)")
    parser.add_argument("-k", action="append", default=[], metavar="SELECTOR", help="the same")
    parser.add_argument("--list", action="store_true", help="print the classes instead of running")
    parser.add_argument("-v", "--verbose", action="store_true", help="name each test")
    parser.add_argument("-f", "--failfast", action="store_true", help="stop at the first failure")
    parser.set_defaults(verbose=is_verbose)
    options = parser.parse_intermixed_args()

    classes = unittest.defaultTestLoader.loadTestsFromModule(sys.modules["__main__"])
    tests = {
        test.id().removeprefix("__main__."): test
        for suite in classes if isinstance(suite, unittest.TestSuite)
        for test in suite if isinstance(test, unittest.TestCase)
    }  # fmt: skip
    chosen: set[str] = set()
    for selector in options.names + options.k or ["*"]:
        names = fnmatch.filter(tests, f"{selector}.*") or fnmatch.filter(tests, f"*{selector}*")
        if not names:
            parser.exit(2, f"{command}: no test matches '{selector}'\n")
        if all(reasons := [_reason_to_skip(tests[name]) for name in names]):
            parser.exit(2, f"{command}: '{selector}' matches only skipped tests: {reasons[0]}\n")
        chosen.update(names)

    if options.list:
        active = {name.partition(".")[0] for name in chosen if not _reason_to_skip(tests[name])}
        print(*sorted(active), sep="\n")
        sys.exit(0)
    runner = unittest.TextTestRunner(verbosity=1 + options.verbose, failfast=options.failfast)
    result = runner.run(unittest.TestSuite(tests[name] for name in sorted(chosen)))
    sys.exit(0 if result.wasSuccessful() else 1)


def _reason_to_skip(test: unittest.TestCase) -> str:
    method = getattr(test, test.id().rpartition(".")[2])
    return str(getattr(test, "__unittest_skip_why__", getattr(method, "__unittest_skip_why__", "")))
