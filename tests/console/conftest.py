"""What the tests of the console share: real servers, and a real browser."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import urllib.error
import urllib.request

import pytest
from playwright.sync_api import expect, sync_playwright

REPOSITORY = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("ANDYX_BUILD_DIR", REPOSITORY / "build")).resolve()

expect.set_options(timeout=20_000)

TOPIC = "/tenants/default/products/default/components/default/topics"
AT = "topics/default/default/default"
# If a page treats this text as markup, the browser requests an image or runs a script.
MARKUP = "<img src=x onerror=alert(1)>\"'&amp;"
PASSWORD = "pa:ßword for tests"


def field(page, label):
    return page.get_by_label(label, exact=True)


def press(page, name):
    page.get_by_role("button", name=name, exact=True).first.click()


def dialog(page):
    return page.locator("dialog")


def submit(page, name):
    dialog(page).get_by_role("button", name=name, exact=True).click()
    expect(dialog(page)).to_have_count(0)


def sign_in(page, user, password=PASSWORD):
    field(page, "User").fill(user)
    field(page, "Password").fill(password)
    page.locator("form").get_by_role("button", name="Sign in").click()


class Server:
    """One node. Its ports are the same when it starts again."""

    def __init__(self, directory, *flags):
        self.directory = directory
        self.flags = flags
        self.port = self.http_port = 0
        self.start()

    @property
    def url(self):
        return f"http://127.0.0.1:{self.http_port}"

    def start(self):
        self.log = (self.directory / "log").open("a+")
        self.process = subprocess.Popen(
            [
                BUILD / "server/andyx-server",
                *("--listen", f"127.0.0.1:{self.port}", "--peer-listen", "127.0.0.1:0"),
                *("--http-listen", f"127.0.0.1:{self.http_port}"),
                *("--data-dir", self.directory / "data", *self.flags),
            ],
            stdout=subprocess.PIPE,
            stderr=self.log,
            text=True,
        )
        ready = re.search(r"ready on .*:(\d+)", self.process.stdout.readline())
        log = (self.directory / "log").read_text()
        assert ready, log
        self.port = int(ready[1])
        self.http_port = int(re.findall(r"serving HTTP.*listen=\S+?:(\d+)", log)[-1])

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()
        self.log.close()

    def ask(self, method, path, body=None, **headers):
        """What the server answers: JSON, or nothing."""
        data = body if isinstance(body, bytes | None) else json.dumps(body).encode()
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        request = urllib.request.Request(f"{self.url}/api/v3{path}", data, headers, method=method)
        with urllib.request.urlopen(request, timeout=60) as answer:
            text = answer.read()
        return json.loads(text) if text else None

    def cli(self, *words, text=""):
        """The owner of the node's files, who may do everything."""
        program = [BUILD / "tools/andyx-cli", "--server", self.directory / "data/admin.sock", *words]
        return subprocess.run(program, input=text, capture_output=True, text=True, check=True).stdout

    def create_user(self, name, *options):
        self.cli("user", "create", name, *options, text=f"{PASSWORD}\n")


class Cluster:
    """Three nodes."""

    def __init__(self, directory, port):
        self.directory = directory
        self.port = port
        self.url = f"http://127.0.0.1:{port + 2_000}"
        self.start()

    def start(self):
        subprocess.run(self.command("3", "--dir", self.directory, "--port", str(self.port), "--detach"), check=True)

    def command(self, *words):
        return [REPOSITORY / "tools/cluster", *words]

    def kill(self, node):
        os.kill(int((self.directory / f"node-{node}.pid").read_text()), 9)

    def close(self):
        subprocess.run(self.command("--stop", self.directory), check=False)


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    """One for all tests that do nothing to it but in topics of their own."""
    made = Server(tmp_path_factory.mktemp("server"))
    yield made
    made.kill()


@pytest.fixture(scope="session")
def secured(tmp_path_factory):
    """A shared server that requires authentication. Its user root, with the password PASSWORD, may do everything."""
    made = Server(tmp_path_factory.mktemp("secured"), "--require-auth")
    made.create_user("root", "--admin=*")
    yield made
    made.kill()


@pytest.fixture
def topic(server, request):
    """Creates a topic with two partitions that is named after the test, and returns its name."""
    name = request.node.name.removeprefix("test_").replace("[", "-").replace("]", "")[:100]
    server.ask("PUT", f"{TOPIC}/{name}", {"partitions": 2})
    return name


@pytest.fixture
def own_server(tmp_path):
    servers = []

    def make(*flags):
        servers.append(Server(tmp_path, *flags))
        return servers[0]

    yield make
    for made in servers:
        made.kill()


@pytest.fixture(scope="session")
def browser():
    with sync_playwright() as playwright:
        program = shutil.which("chromium")
        assert program, "no chromium: tools/setup --dev installs it"
        chromium = playwright.chromium.launch(executable_path=program)
        yield chromium
        chromium.close()


@pytest.fixture(scope="session")
def fresh_bundle(tmp_path_factory):
    """If ANDYX_CONSOLE_FROM_SOURCE is set, bundles the sources, so that the server need not be rebuilt."""
    if not os.environ.get("ANDYX_CONSOLE_FROM_SOURCE"):
        return None
    directory = tmp_path_factory.mktemp("bundle")
    libraries = ["/usr/share/nodejs", "/usr/share/javascript", "/usr/local/share/nodejs"]
    subprocess.run([REPOSITORY / "tools/support/bundle_console.py", "esbuild", directory, *libraries], check=True)
    return directory


@pytest.fixture
def look(browser, fresh_bundle):
    """look(url, hash) opens a page of the console. It must ask nobody else, and throw nothing."""
    contexts, faults = [], []

    def open_page(url, at="", clock=None, **options):
        context = browser.new_context(**options)
        contexts.append(context)
        if fresh_bundle:
            context.route("**/console/app.js", lambda route: route.fulfill(path=fresh_bundle / "app.js"))
            context.route("**/console/*.css", lambda route: route.fulfill(path=fresh_bundle / "app.css"))
        page = context.new_page()
        page.on("console", lambda line: "Content Security Policy" in line.text and faults.append(line.text))
        page.on("pageerror", lambda error: faults.append(f"thrown: {error}"))
        page.on("dialog", lambda dialog: (faults.append(f"a script ran: {dialog.message}"), dialog.dismiss()))
        page.on(
            "request",
            lambda asked: asked.url.startswith((url, "blob:", "data:")) or faults.append(f"asked {asked.url}"),
        )
        if clock:
            page.clock.install(time=clock)
        page.goto(f"{url}/#/{at}")
        return page

    yield open_page
    for context in contexts:
        context.close()
    assert faults == []
