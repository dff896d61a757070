"""Usage: generate TREE PROGRAM...

Writes the man pages and shell completions of the programs in TREE/bin to TREE/share.
"""

import os
import sys
import time
from pathlib import Path

from installing import completions, manpages
from installing.helptext import Program


def main(tree: Path, names: list[str]) -> None:
    seconds = int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))
    date = time.strftime("%Y-%m-%d", time.gmtime(seconds))
    for name in names:
        program = Program(tree / "bin" / name)
        files = {
            f"man/man1/{name}.1": manpages.program_page(program, date),
            f"bash-completion/completions/{name}": completions.bash(program),
            f"zsh/site-functions/_{name}": completions.zsh(program),
            f"fish/vendor_completions.d/{name}.fish": completions.fish(program),
        }
        if name == "martlet":
            files["man/man5/martlet.conf.5"] = manpages.configuration_page(program, date)
        for relative, text in files.items():
            path = tree / "share" / relative
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2:])
