"""One page in headless Chromium, driven by the DevTools protocol over a pair of pipes."""

import base64
import json
import os
import re
import select
import subprocess
from pathlib import Path
from typing import Any, Self

from harness.checks import Failure
from harness.waiting import TIMEOUT_SECONDS, wait_for

FLAGS = [
    "--remote-debugging-pipe", "--disable-gpu", "--hide-scrollbars", "--disable-lcd-text",
    "--font-render-hinting=none", "--disable-dev-shm-usage",
    # The browser talks to nobody but the nodes.
    "--disable-background-networking", "--disable-component-update", "--disable-sync",
    "--no-first-run", "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    # The sandbox does not start as root or in most containers. Only our own page is loaded.
    "--no-sandbox",
]


class Browser:
    def __init__(self, profile: Path) -> None:
        # Console messages, uncaught exceptions and policy violations; and all requested URLs.
        self.problems: list[str] = []
        self.requests: list[str] = []
        self._last_id = 0
        self._received = b""
        self._session: str | None = None
        profile.mkdir()
        self._log = profile / "log"
        with self._log.open("wb") as log:
            # Chromium reads commands from descriptor 3 and writes responses to descriptor 4.
            self._process = subprocess.Popen(
                ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >&2', "sh", "chromium-headless-shell",
                 *FLAGS, f"--user-data-dir={profile}"],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        assert self._process.stdin and self._process.stdout
        self._commands, self._responses = self._process.stdin, self._process.stdout
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        attached = self.call("Target.attachToTarget", targetId=target, flatten=True)
        self._session = attached["sessionId"]
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.call(f"{domain}.enable")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        # Chromium exits, with its child processes, when its pipe is closed.
        self._commands.close()
        try:
            self._process.wait(TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()

    def call(self, method: str, **parameters: object) -> Any:
        self._last_id += 1
        command = {"id": self._last_id, "method": method, "params": parameters}
        if self._session:
            command["sessionId"] = self._session
        self._commands.write(json.dumps(command).encode() + b"\0")
        self._commands.flush()
        while (message := self._receive()).get("id") != self._last_id:
            self._note(message.get("method"), message.get("params"))
        if "error" in message:
            raise Failure(f"{method}: {message['error']}")
        return message["result"]

    def _receive(self) -> Any:
        while b"\0" not in self._received:
            is_ready = select.select([self._responses], [], [], TIMEOUT_SECONDS)[0]
            chunk = os.read(self._responses.fileno(), 1 << 20) if is_ready else b""
            if not chunk:
                raise Failure(f"Chromium does not respond:\n{self._log.read_text()[-2000:]}")
            self._received += chunk
        message, _, self._received = self._received.partition(b"\0")
        return json.loads(message)

    def _note(self, event: str | None, details: Any) -> None:
        if event == "Network.requestWillBeSent":
            self.requests.append(details["request"]["url"])
        elif event == "Log.entryAdded" and details["entry"]["level"] in ("warning", "error"):
            self.problems.append(f"{details['entry']['text']} ({details['entry'].get('url')})")
        elif event in ("Runtime.exceptionThrown", "Runtime.consoleAPICalled"):
            self.problems.append(json.dumps(details))

    def open(self, url: str) -> None:
        self.call("Page.navigate", url=url)
        is_loaded = "document.readyState === 'complete' && location.host !== ''"
        wait_for("the page to load", lambda: self.evaluate(is_loaded))

    def evaluate(self, script: str) -> Any:
        outcome = self.call(
            "Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in outcome:
            raise Failure(f"{script}: {outcome['result'].get('description')}")
        return outcome["result"].get("value")

    def text(self, selector: str) -> str:
        """The visible text of all elements that match, with each run of white space as a space."""
        texts = self.evaluate(
            f"[...document.querySelectorAll({json.dumps(selector)})]"
            ".filter(each => each.checkVisibility()).map(each => each.innerText)")
        return " ".join(" ".join(texts).split())

    def expect(self, selector: str, pattern: str) -> None:
        """Waits until the text of the selected elements matches."""
        wait_for(
            f"{selector} to match {pattern!r}", lambda: re.search(pattern, self.text(selector)),
            details=lambda: f"found: {self.text(selector)!r}\npage: {self.text('main')}\n"
            f"console: {self.problems}")

    def set_width(self, width: int, height: int = 900) -> None:
        self.call(
            "Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
            mobile=False)
        # Charts are redrawn in the frame after the one that resizes them.
        for _ in range(3):
            self.evaluate("new Promise(requestAnimationFrame)")

    def set_system_theme(self, theme: str) -> None:
        features = [{"name": "prefers-color-scheme", "value": theme}]
        self.call("Emulation.setEmulatedMedia", features=features)

    def choose(self, menu: str, value: str) -> None:
        element = f"document.getElementById({json.dumps(menu)})"
        self.evaluate(
            f"{element}.value = {json.dumps(value)}; {element}.dispatchEvent(new Event('change'))")

    def explain(self, key: str, is_hex: bool = False) -> None:
        """Types `key` into the form and submits it."""
        self.evaluate(
            f"document.getElementById('key-is-hex').checked = {json.dumps(is_hex)};"
            "document.getElementById('key').focus(); document.getElementById('key').select()")
        self.call("Input.insertText", text=key)
        self.call("Input.dispatchKeyEvent", type="keyDown", key="Enter", text="\r")
        self.evaluate("document.activeElement.blur()")

    def screenshot(self, width: int, selector: str) -> bytes:
        """A PNG of the page, down to the end of the section that has `selector`."""
        self.set_width(width)
        section = f"document.querySelector({json.dumps(selector)}).closest('section')"
        height = self.evaluate(f"{section}.offsetTop + {section}.offsetHeight")
        self.set_width(width, height + 15)
        self.evaluate("scrollTo(0, 0)")
        return base64.b64decode(self.call("Page.captureScreenshot")["data"])
