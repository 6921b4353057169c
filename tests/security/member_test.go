//go:build node || integration

package security

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: the audit has authentications, errors and changes, also those just before the node closes, and no data or password.
// Method: an admin and a user work over gRPC; the node is closed at once, and its directory is read by the next one.
func TestAuditTellsWhatHappened(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t), within(t)
	dial := func(user, password string) (*client.Client, error) {
		return remote.Dial(ctx, w.GRPCAddr(), remote.WithTLS(w.trust()), remote.WithPassword(user, password))
	}
	admin, err := dial("admin", adminPassword)
	check(t, err)
	check(t, admin.SetPassword(ctx, "orders", "MARKER password"))
	_, err = admin.CreateTopic(ctx, client.NewTopic{Name: "orders", Partitions: 1})
	check(t, err)
	w.allow(t, "orders", access.Topic, "orders", access.Write)
	orders, err := dial("orders", "MARKER password")
	check(t, err)
	_, err = orders.Produce(ctx, client.Record{Topic: "orders", Key: []byte("MARKER key"), Value: []byte("MARKER value")})
	check(t, err)
	_, forged := admin.Produce(ctx, client.Record{Topic: audit.Topic, Value: []byte("MARKER forged")})
	_, wrong := dial("orders", "MARKER wrong")
	denied := orders.DeleteTopic(ctx, "orders")
	if fault.CodeOf(forged) != fault.TopicDenied || fault.CodeOf(denied) != fault.TopicDenied ||
		fault.CodeOf(wrong) != fault.AuthenticationFailed {
		t.Fatalf("a write to the audit: %v; a wrong password: %v; a deletion without a rule: %v", forged, wrong, denied)
	}
	check(t, admin.Close())
	check(t, orders.Close())
	metrics := httptest.NewRecorder()
	w.MetricsHandler().ServeHTTP(metrics, httptest.NewRequest(http.MethodGet, "/", nil))
	check(t, w.Close())

	got := auditIn(t, w.DataDir())
	for _, want := range []string{
		"login admin grpc  ", "changed admin grpc alter user orders", "changed admin grpc create topic orders", "login orders grpc  ",
		"denied admin grpc write __audit", "login_failed orders grpc  ", "denied orders grpc delete orders",
	} {
		if !slices.Contains(got, want) {
			t.Errorf("the audit has no %q: %q", want, got)
		}
	}
	for _, want := range []string{`logins_total{door="grpc",outcome="ok"} 2`, `denied_operations_total{door="grpc"} 2`} {
		if !strings.Contains(metrics.Body.String(), "millstream_security_"+want) {
			t.Errorf("the metrics have no %s", want)
		}
	}
}

// auditIn reads the audit of a data directory, an event a line. It fails for one with a marker.
func auditIn(t *testing.T, dir string) (lines []string) {
	ctx := within(t)
	m := clustertest.Start(t, cluster.Config{DataDir: dir})
	defer func() { check(t, m.Close()) }() // the caller gets the directory back
	reader := m.Client().Consumer()
	defer reader.Close()
	check(t, reader.Assign(ctx, audit.Topic, client.FromEarliest()))
	ends, err := reader.Ends(ctx)
	check(t, err)
	for !reader.Reached(ends) {
		records, err := reader.Poll(ctx)
		check(t, err)
		for _, r := range records {
			var e audit.Record
			if err := json.Unmarshal(r.Value, &e); err != nil || strings.Contains(string(r.Value), "MARKER") {
				t.Errorf("%s: %v", r.Value, err)
			}
			lines = append(lines, strings.Join([]string{string(e.Kind), e.User, e.Door, e.Operation, e.Name}, " "))
		}
	}
	return lines
}

// Goal: health tells of a certificate that soon expires, does not name the advertised address, or cannot be used, and only while
// that is so. Method: exchange the files of a running node.
func TestHealthTellsOfCertificates(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(c *cluster.Config) { c.AdvertisedKafka = "localhost:9092" })
	expect := func(want string) {
		t.Helper()
		w.ReloadCertificates()
		if got := healthOf(t, w.HTTPAddr(), w.trust()); !strings.Contains(got, want) || want == "" && strings.Contains(got, "certificate") {
			t.Errorf("health says %q, want %q", got, want)
		}
	}
	expect("")
	w.certify(t, "127.0.0.1")
	expect("Kafka clients are sent to localhost:9092")
	lasting := w.ca
	w.ca = lasting.Between(time.Now().Add(-time.Hour), time.Now().Add(13*24*time.Hour))
	w.certify(t, "127.0.0.1", "localhost")
	expect("cert.pem expires on")
	check(t, os.WriteFile(filepath.Join(w.dir, "cert.pem"), []byte("half a file"), 0o600))
	expect("the old ones still serve")
	w.ca = lasting
	w.certify(t, "127.0.0.1", "localhost")
	expect("")
}

// Goal: health tells of a link that is a way around the authentications. Method: a node that others can join, with a secret and
// without.
func TestHealthTellsOfAnOpenLink(t *testing.T) {
	t.Parallel()
	for _, secret := range []string{"", "sixteen or more bytes"} {
		w := newWorld(t, func(c *cluster.Config) { c.Link, c.ClusterSecret = "127.0.0.1:0", secret })
		if got := healthOf(t, w.HTTPAddr(), w.trust()); strings.Contains(got, "link: it has no secret") != (secret == "") {
			t.Errorf("with the secret %q health says %q", secret, got)
		}
	}
}

func healthOf(t *testing.T, address string, trust *tls.Config) string {
	t.Helper()
	request, err := http.NewRequestWithContext(within(t), http.MethodGet, "https://"+address+"/healthz", nil)
	check(t, err)
	request.SetBasicAuth("admin", adminPassword)
	answer, err := (&http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}).RoundTrip(request)
	check(t, err)
	text, err := io.ReadAll(answer.Body)
	check(t, err)
	check(t, answer.Body.Close())
	return string(text)
}
