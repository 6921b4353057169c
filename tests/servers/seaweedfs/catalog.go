package seaweedfs

import (
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// CatalogBucket has the files of a Catalog's tables.
const CatalogBucket = "warehouse"

// Catalog is SeaweedFS with its Iceberg REST catalog, which needs no authentication. Its S3 server takes the keys of this package.
//
// Names of namespaces and tables have only a-z, 0-9 and _. The bucket denies files that Iceberg's libraries would not write: it takes
// data/*.parquet, metadata/UUID-mN.avro, metadata/UUID.avro and metadata/snap-ID-N-UUID.avro below a table's location.
type Catalog struct {
	*Server
	URI string // http://127.0.0.1:port
}

// NewNamespace returns the name of a namespace that does not exist.
func (*Catalog) NewNamespace() string { return "n" + strings.ToLower(rand.Text()) }

// Settings returns the settings with which a connector uses the catalog.
func (c *Catalog) Settings() map[string]string {
	return map[string]string{
		"iceberg.catalog.uri": c.URI, "iceberg.catalog.s3.endpoint": c.Endpoint,
		"iceberg.catalog.s3.access-key-id": S3AccessKey, "iceberg.catalog.s3.secret-access-key": S3SecretKey,
	}
}

// SharedCatalog starts it, or returns the one that runs. It is not the server of Shared, which rejects anonymous requests.
func SharedCatalog(t testing.TB) *Catalog {
	t.Helper()
	program := servers.Find(t, "weed")
	return servers.Shared("seaweedfs-catalog", func() *Catalog {
		s, address := &Server{Server: servers.New(t)}, harness.FreeAddress(t)
		s.Endpoint, s.Secured = "http://"+s.Address, s.Secure(t)
		identities := s.Write(t, "catalog.json", fmt.Sprintf(`{"identities": [{"name": "anonymous", "actions": ["Admin"]},
			{"name": "admin", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin"]}]}`, S3AccessKey, S3SecretKey))
		_, port, _ := net.SplitHostPort(address)
		c, client, writes := &Catalog{Server: s, URI: "http://" + address}, s.Client(t), 0
		ready := func() bool {
			if s.Listens() && takesWrites(client) { // twice, as in Shared
				writes++
			}
			return writes >= 2 && c.hasBucket(t)
		}
		s.Start(t, ready, program, append(s.arguments(t), "-s3.config="+identities, "-s3.port.iceberg="+port)...) // the last flag counts
		return c
	})
}

// hasBucket creates the bucket through the API of S3 Tables, and reports whether the catalog serves it.
func (c *Catalog) hasBucket(t testing.TB) bool {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	create, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.Endpoint, strings.NewReader(`{"name":"`+CatalogBucket+`"}`))
	if err != nil {
		t.Fatal(err)
	}
	create.Header = http.Header{"X-Amz-Target": {"S3Tables.CreateTableBucket"}, "Content-Type": {"application/x-amz-json-1.1"}}
	created, err := client.Do(create)
	if err != nil {
		return false
	}
	_ = created.Body.Close()
	if created.StatusCode != http.StatusOK && created.StatusCode != http.StatusConflict {
		t.Fatalf("create the catalog's bucket: %s", created.Status)
	}
	listed, err := client.Get(c.URI + "/v1/namespaces")
	return err == nil && listed.Body.Close() == nil && listed.StatusCode == http.StatusOK
}
