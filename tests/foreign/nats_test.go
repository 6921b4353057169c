package foreign

import (
	"os/exec"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: the NATS clients of Python and Node work unmodified. Method: a script for each goes through the same steps, and says ok
// where the member has answered as JetStream does.
func TestNATSClients(t *testing.T) {
	const want = "ok request\nok publish\nok pull\nok redelivery\nok push\nok ordered\nok kv\nok manage\n"
	for name, command := range map[string]func(*testing.T, *client) func(...string) *exec.Cmd{
		"nats-py-2.17.0": python("python", "nats_steps.py"), "nats.js-3.4.0": node("nats_steps.js"),
	} {
		t.Run(name, func(t *testing.T) {
			script, address := command(t, nil), harness.FreeAddress(t)
			harness.StartServer(t, t.TempDir(), "--nats-listen", address)
			if out, err := script(address).CombinedOutput(); err != nil || string(out) != want {
				t.Errorf("%v:\n%s", err, out)
			}
		})
	}
}
