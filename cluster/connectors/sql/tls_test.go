package sql_test

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http/httptest"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/sql"
	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// Goal: each sslmode checks of a certificate what it says.
// Method: a dialect that only shakes hands, with a server whose certificate is for example.com and signed by itself.
func TestModesOfTLS(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	stranger, err := certs.NewAuthority("stranger")
	if err != nil {
		t.Fatal(err)
	}
	plugin := sql.Sink(sql.Dialect{
		Schemes: []string{"db"}, Port: "1",
		Open: func(_ context.Context, _ connect.Task, a sql.Address, _ bool) (sql.Conn, error) {
			conn, err := tls.Dial("tcp", server.Listener.Addr().String(), a.TLS)
			if err == nil {
				_ = conn.Close()
				err = errors.New("shaken")
			}
			return nil, err
		},
	})
	for _, c := range []struct{ url, ca, want string }{
		{"other/d", "", "shaken"},
		{"other/d?sslmode=require", "", "shaken"},
		{"other/d?sslmode=verify-ca", "", "x509"},
		{"other/d?sslmode=verify-ca", ca, "shaken"},
		{"other/d", ca, "x509"},
		{"other/d?sslmode=prefer", ca, "shaken"},
		{"other/d?sslmode=prefer", string(stranger.Pair().Cert), "x509"},
		{"example.com/d", ca, "shaken"},
		{"example.com/d?ssl=true", "", "x509"},
	} {
		task := connecttest.Task(t, plugin, connect.Config{"connection.url": "db://u@" + c.url, "tls.ca": c.ca})
		says(t, plugin.Check(t.Context(), task), c.want)
	}
}
