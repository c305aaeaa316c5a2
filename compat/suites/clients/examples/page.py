"""Follows a page of the manual in the current directory: page.py PAGE OLD=NEW...

A code block whose first line is a comment with a file name is saved to that file. An sh block is run, and must print
exactly the text block after it, in which "…" marks an omission. That covers standard output and the messages of sluice,
but not what client libraries log to standard error. The comment before a block can say "not run: WHY", or
"runs until stopped": such a command keeps running until the page ends.
"""

import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

BLOCK = re.compile(r"^(?:<!-- ([^\n]*) -->\n)?```(\w+)\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", re.M | re.S)
FILE = re.compile(r"(?:#|//) ([\w/]+\.\w+)\n")
RETRY = re.compile(r"^.*; retrying\n", re.M)  # only a busy machine causes such a notice
SECONDS = 120  # for one block, which may have to compile a client


def stop(process):
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)


def pattern(expected):
    """Returns the expression for an output block. A command without one may print anything."""
    lines = (expected or "…").splitlines()
    return re.compile("".join("(?:.*\n)*" if line == "…" else re.escape(line).replace("…", ".*") + "\n" for line in lines))


def run(script, expected, endless, cleanup):
    """Returns None if the script did what the page says, and otherwise the reason."""
    output = cleanup.enter_context(tempfile.NamedTemporaryFile())
    log = cleanup.enter_context(tempfile.NamedTemporaryFile())
    script = 'sluice() { command sluice "$@" 2>&1; }\n' + script
    process = subprocess.Popen(["bash", "-euo", "pipefail", "-c", script], stdout=output, stderr=log, start_new_session=True)
    cleanup.callback(stop, process)
    lines = pattern(expected)
    deadline = time.monotonic() + SECONDS
    while True:
        status = process.poll()
        text = RETRY.sub("", Path(output.name).read_text(errors="replace"))
        if status == (None if endless else 0) and lines.fullmatch(text):
            return None
        if status is not None or time.monotonic() > deadline:
            logged = Path(log.name).read_text(errors="replace")
            return f"exit status {status}, want {expected!r}, got {text[-1500:]!r} and on standard error {logged[-1500:]!r}"
        time.sleep(0.05)


def follow(page, replacements, cleanup):
    text = page.read_text()
    for old, new in replacements:
        text = text.replace(old, new)
    unused = set()
    for note, language, code, expected in BLOCK.findall(text):
        if note.startswith("not run: "):
            continue
        if language != "sh":
            file = Path(FILE.match(code)[1])
            file.parent.mkdir(exist_ok=True)
            file.write_text(code)
            unused.add(file.parts[0])
            continue
        name = f"{page.name}: {code.splitlines()[-1].replace(':', ' ')}"
        if reason := run(code, expected, note == "runs until stopped", cleanup):
            return f"{name}: {reason}"
        print("ok", name, flush=True)
        unused = {file for file in unused if file not in code}
    return f"{page.name}: no command runs {sorted(unused)}" if unused else None


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with ExitStack() as stack:
        if failure := follow(Path(sys.argv[1]), [pair.split("=", 1) for pair in sys.argv[2:]], stack):
            print("FAIL", failure)
            sys.exit(1)
