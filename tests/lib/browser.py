# SPDX-License-Identifier: LGPL-2.1-or-later
"""Headless Chromium on a host of cluster.py, driven over its DevTools pipe.

    page = browser.Browser(test, pool[0])
    page.open("http://127.0.0.1:24080/")
    page.await_text("h1", "healthy")
"""
import base64
import json
import os
import pathlib
import shutil
import subprocess

import harness

LIMIT_S = 120
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--hide-scrollbars",
         "--disable-background-networking", "--disable-component-update", "--disable-sync",
         "--disable-extensions", "--no-proxy-server", "--remote-debugging-pipe"]
KEY_CODES = {"Tab": 9, "Enter": 13, "ArrowLeft": 37}


class Browser:
    """`errors` collects uncaught exceptions and violations of the page's security policy."""

    def __init__(self, test, host, flags=()):
        self.test, self.errors, self.session = test, [], None
        self.last_id, self.received = 0, b""
        home = test.fresh_dir("chromium")
        flags = [*FLAGS, *flags, *(["--no-sandbox"] if os.geteuid() == 0 else [])]
        with open(home + "/stderr", "wb") as stderr:
            self.process = subprocess.Popen(
                [*host.prefix, "sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >&2', "sh",
                 shutil.which("chromium") or "chromium", *flags, "--user-data-dir=" + home],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr, bufsize=0,
                env={**os.environ, "HOME": home, "TMPDIR": "/run"})
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target,
                                 flatten=True)["sessionId"]
        self.call("Runtime.enable")
        self.call("Log.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        self.emulate(1360, 900, "light")

    def receive(self):
        while b"\0" not in self.received:
            data = self.process.stdout.read(1 << 20)
            if not data:
                raise harness.Failed("Chromium has ended")
            self.received += data
        text, self.received = self.received.split(b"\0", 1)
        message = json.loads(text)
        details = message.get("params", {})
        if "exceptionDetails" in details or details.get("entry", {}).get("source") == "security":
            self.errors.append(details)
        return message

    def call(self, method, **params):
        self.last_id += 1
        request = {"id": self.last_id, "method": method, "params": params,
                   **({"sessionId": self.session} if self.session else {})}
        self.process.stdin.write(json.dumps(request).encode() + b"\0")
        while (message := self.receive()).get("id") != self.last_id:
            pass
        if "error" in message:
            raise harness.Failed(f"{method}: {message['error']}")
        return message["result"]

    def close(self):
        self.process.stdin.close()
        self.process.wait(LIMIT_S)

    def open(self, url):
        self.call("Page.navigate", url=url)

    def evaluate(self, expression):
        result = self.call("Runtime.evaluate", expression=expression, returnByValue=True)
        if "exceptionDetails" in result:
            raise harness.Failed(f"{expression}: {result['result'].get('description')}")
        return result["result"].get("value")

    def texts(self, selector):
        found = self.evaluate(f"[...document.querySelectorAll({json.dumps(selector)})]"
                              ".map(node => node.textContent)")
        return [text.replace("\u00a0", " ") for text in found]

    def await_true(self, is_true, what):
        self.test.await_true(
            is_true, lambda: f"{what}; the page says {self.texts('main')} {self.errors}",
            pause_s=0.25)

    def await_text(self, selector, *parts):
        """Waits until one element has all the parts in its text."""
        self.await_true(
            lambda: any(all(part in text for part in parts) for text in self.texts(selector)),
            f"{selector} shows {parts}")

    def press(self, key):
        for kind in "keyDown", "keyUp":
            self.call("Input.dispatchKeyEvent", type=kind, key=key,
                      windowsVirtualKeyCode=KEY_CODES[key], text="\r" if key == "Enter" else "")

    def emulate(self, width, height, scheme):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height,
                  deviceScaleFactor=1, mobile=False)
        self.call("Emulation.setEmulatedMedia",
                  features=[{"name": "prefers-color-scheme", "value": scheme}])

    def screenshot(self, path):
        data = self.call("Page.captureScreenshot")["data"]
        pathlib.Path(path).write_bytes(base64.b64decode(data))
