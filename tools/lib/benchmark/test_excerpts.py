"""Tests how the manual's tables are chosen from a report."""

import unittest

from harness.checks import Failure

from .excerpts import GOALS, Columns, Figures, Rows, Table

TABLES = [
    Table("SET", ["system", "rate", "goal"], [["Redis", "9", ""], ["Martlet", "5", "missed"]]),
    Table("GET", ["system", "rate", "goal"], [["Martlet", "7", "reached"], ["Redis", "8", ""]]),
    Table("", GOALS, [["Start", "1 s"]]),
]


class Excerpts(unittest.TestCase):
    def test_rows_are_chosen_and_headings_renamed(self):
        found = Rows({"system": "", "rate": "Rate"}, rows="^Martlet", caption="GET").render(TABLES)
        self.assertEqual(found, "| | Rate |\n|---|--:|\n| Martlet | 7 |")

    def test_columns_are_joined_by_the_names_of_the_rows(self):
        found = Columns("rate", ["", "SET", "GET"]).render(TABLES).splitlines()
        self.assertEqual(found[2:], ["| Redis | 9 | 8 |", "| Martlet | 5 | 7 |"])

    def test_figures_come_from_the_goals(self):
        self.assertIn("| time to start | 1 s |", Figures({"Start": "time to start"}).render(TABLES))

    def test_what_the_report_lacks_is_a_failure(self):
        for excerpt in (Rows({"p99": ""}), Columns("rate", ["", "SET"]), Figures({"Stop": ""})):
            with self.subTest(excerpt), self.assertRaises(Failure):
                excerpt.render(TABLES)


if __name__ == "__main__":
    unittest.main()
