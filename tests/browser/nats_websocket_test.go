package browser

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

var natsJS = flag.String("nats-js", "", "the `folder` in which the packages of node/package.json are installed")

// natsSteps is the program of the page. It returns what it has received.
const natsSteps = `
import { wsconnect } from "@nats-io/nats-core";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";

window.steps = async (options) => {
  const nc = await wsconnect({ ...options, reconnect: false });
  const seen = [];

  nc.subscribe("size", { callback: (_, m) => m.respond(String(m.data.length)) });
  seen.push((await nc.request("size", new Uint8Array(1 << 20), { timeout: 60000 })).string());

  const count = 5000, burst = nc.subscribe("burst", { max: count });
  for (let i = 0; i < count; i++) nc.publish("burst", String(i).padEnd(1000));
  let next = 0;
  for await (const m of burst) if (Number(m.string()) === next) next++;
  seen.push(next);

  const js = jetstream(nc, { timeout: 60000 }), manager = await jetstreamManager(nc, { timeout: 60000 });
  await manager.streams.add({ name: "orders", subjects: ["orders.>"] });
  await js.publish("orders.eu", "lamp");
  await manager.consumers.add("orders", { durable_name: "shipping", ack_policy: "explicit" });
  const order = await (await js.consumers.get("orders", "shipping")).next();
  seen.push(order.string(), await order.ackAck());

  const bucket = await new Kvm(js).create("settings");
  await bucket.put("colour", "red");
  for await (const entry of await bucket.watch()) {
    seen.push(entry.string());
    break;
  }
  await nc.close();
  return seen.join(" ");
};`

// servePage serves a page with a script, under an origin of its own.
func servePage(t *testing.T, script []byte) *httptest.Server {
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/steps.js" {
			w.Header().Set("Content-Type", "text/javascript; charset=utf-8")
			_, _ = w.Write(script) // a page without it fails the test
		} else {
			_, _ = fmt.Fprint(w, `<!doctype html><script src="/steps.js"></script>`)
		}
	}))
	t.Cleanup(page.Close)
	return page
}

// Goal: nats.js in a browser publishes and consumes over ws:// and wss://, and a page of another origin is refused even with the password.
// Method: the same script on two origins, of which the node lists one.
func TestNATSOverWebSocket(t *testing.T) {
	if *natsJS == "" {
		t.Skip("-nats-js names no folder with nats.js")
	}
	bundler := exec.Command(filepath.Join(*natsJS, "node_modules", ".bin", "esbuild"), "--bundle", "--log-level=error")
	bundler.Dir, bundler.Stdin, bundler.Stderr = *natsJS, strings.NewReader(natsSteps), t.Output()
	script, err := bundler.Output()
	check(t, err)
	browser, own, foreign, k := startBrowser(t), servePage(t, script), servePage(t, script), harness.NewKeys(t)
	for scheme, security := range map[string][]string{
		"ws": nil, "wss": {"--tls-cert", k.Cert, "--tls-key", k.Key, "--security-admin", "file:" + k.Write("password", []byte(k.Admin))},
	} {
		t.Run(scheme, func(t *testing.T) {
			node := harness.StartServer(t, t.TempDir(), append(security, "--nats-websocket-listen", "127.0.0.1:0", "--nats-websocket-origins", own.URL)...)
			run := func(page *httptest.Server, expected ...string) string {
				tab := openTab(browser, t, page.Listener.Addr().String())
				tab.expect(expected...)
				const call = `steps({servers: %s, user: "admin", pass: %s}).catch(e => "failed: " + e)`
				return eval[string](tab, call, scheme+"://"+node.WebSocket(), k.Admin)
			}
			if got := run(own); got != "1048576 5000 lamp true red" {
				t.Errorf("the page has seen: %s", got)
			}
			if got := run(foreign, "403"); !strings.HasPrefix(got, "failed") {
				t.Errorf("the foreign page has seen: %s", got)
			}
			harness.Await(t, patience, func() bool { return strings.Contains(node.Log(), foreign.URL) }, "the log to name the foreign origin")
		})
	}
}
