//go:build integration

package foreign

import (
	"cmp"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: the NATS clients of Python and Node work unmodified. Method: a script for each goes through the same steps, and says ok
// where the node has answered as JetStream does.
func TestNATSClients(t *testing.T) {
	const want = "ok request\nok publish\nok pull\nok redelivery\nok push\nok ordered\nok kv\nok manage\n"
	for name, command := range map[string]func(*testing.T, *client) func(...string) *exec.Cmd{
		"nats-py-2.17.0": python("python", "nats_steps.py"), "nats.js-3.5.0": node("nats_steps.js"),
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

// Goal: both clients authenticate over TLS with a password and with a certificate, and work with minimal ACLs; a wrong password
// is reported as such.
// Method: a script gets the arguments of those for Kafka's secured listener. For each mechanism it makes the stream USER-WAY,
// publishes the word WAY to USER.WAY, and says ok with what the consumer USER-WAY reads. Then it prints the error for a wrong
// password.
func TestSecuredNATSClients(t *testing.T) {
	library(t)
	t.Parallel()
	const password = "a \"secret\" <4> yöu" // JSON has more than one way to write it
	k := harness.NewKeys(t)
	s := harness.StartServer(t, t.TempDir(), k.Options()...)
	admin, err := remote.Dial(withLimit(t), s.GRPC(), remote.WithTLS(k.TLS()), remote.WithPassword("admin", k.Admin))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = admin.Close() })
	for _, c := range []securedClient{
		{name: "nats-py", wrong: "nats: 'Authorization Violation'", play: scripted(python("python", "nats_secured.py"))},
		{name: "nats-js", wrong: "AuthorizationError: Authorization Violation", play: scripted(node("nats_secured.js"))},
	} {
		t.Run(c.name, func(t *testing.T) {
			play, own := c.play(t), c.name+"-*"
			rules := slices.Concat(harness.Rules(c.name, access.Topic, own, access.Create, access.Write, access.Read),
				harness.Rules(c.name, access.Subject, c.name+".>", access.Read), harness.Rules(c.name, access.Group, own, access.Read))
			if err := cmp.Or(admin.SetPassword(withLimit(t), c.name, password), admin.CreateRules(withLimit(t), rules...)); err != nil {
				t.Fatal(err)
			}
			cert, key := k.Client(c.name)
			lines := play(s.NATS(), k.CA, cert, key, c.name, password)
			if want := []string{"ok password", "ok certificate", "wrong " + c.wrong}; !slices.Equal(lines, want) {
				t.Errorf("want %q:\n%s", want, strings.Join(lines, "\n"))
			}
		})
	}
}
