//go:build node || integration

package cli

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/security/login/logintest"
)

// Goal: a token logs in from each of its sources, a bad one is rejected with its reason, and no part of one is ever shown.
// Method: a real node that believes an issuer on loopback; each token from each source, then a look at the output and the node's
// log.
func TestTokenLogsIn(t *testing.T) {
	t.Parallel()
	issuer, foreign, log := logintest.NewIssuer(t), logintest.NewIssuer(t), &console{}
	m := clustertest.Start(t, cluster.Config{
		DataDir: t.TempDir(), GRPC: "127.0.0.1:0", Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Security: cluster.Security{OAuth: cluster.OAuth{Issuer: issuer.URL, Audience: logintest.Audience}},
	})
	addr, whoami := "MILLSTREAM_ADDR="+m.GRPCAddr(), []string{"user", "whoami"}
	commandLine(t, "", []string{addr}, whoami...).must(t, exitDenied).says(t, "requires authentication", "--token-file")
	for name, c := range map[string]struct{ token, why string }{
		"good":             {issuer.Token("alice", time.Hour), ""},
		"expired":          {issuer.Token("alice", -time.Hour), "has expired"},
		"foreign":          {foreign.Token("alice", time.Hour), "is not signed by a key of the issuer"},
		"another audience": {issuer.TokenWith("alice", time.Hour, map[string]any{"aud": "another"}), "not meant for the audience"},
		"no token":         {marker, "is not a JSON Web Token"},
	} {
		file := fileWith(t, c.token+"\n")
		for source, o := range map[string]outcome{
			"--token-file":    commandLine(t, "", []string{addr}, append(whoami, "--token-file", file)...),
			tokenVariable:     commandLine(t, "", []string{addr, tokenVariable + "=" + c.token}, whoami...),
			tokenFileVariable: commandLine(t, "", []string{addr, tokenFileVariable + "=" + file}, whoami...),
		} {
			switch {
			case c.why == "" && (o.code != 0 || !strings.Contains(o.stdout, "alice\ttoken\twhat ACLs allow")):
				t.Errorf("%s by %s: %+v, want alice", name, source, o)
			case c.why != "" && (o.code != 5 || o.stdout != "" || !o.tells("rejects the token") || !o.tells(c.why)):
				t.Errorf("%s by %s: %+v, want exit code 5 and %q", name, source, o, c.why)
			}
			for part := range strings.SplitSeq(c.token, ".") {
				if o.tells(part) || strings.Contains(log.all(), part) {
					t.Errorf("%s by %s: %q is shown: %+v\n%s", name, source, part, o, log.all())
				}
			}
		}
	}
}
