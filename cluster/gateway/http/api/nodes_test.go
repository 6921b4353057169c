//go:build node || integration

package api_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a node's settings hold no secret. Method: every place for one gets the same word; the parts beside it are the control.
func TestAdminSettingsHaveNoSecrets(t *testing.T) {
	t.Parallel()
	issuer := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(issuer.Close)
	d := openAsAdmin(t, cluster.Config{
		Link: loopback, ClusterSecret: "the password of the cluster", Rack: "west",
		Security: cluster.Security{OAuth: cluster.OAuth{Issuer: issuer.URL, Audience: "a", Keys: issuer.URL + "/keys?token=password"}},
		Connect:  &worker.Config{Programs: map[string]connect.Program{"load": {Command: []string{"load", "password"}}}},
		Program:  cluster.Program{Version: "1.2.3", Settings: map[string]string{"s3.endpoint": "https://ann:password@s3.invalid"}},
	})
	for _, shown := range []string{`"rack":"west"`, `"link.secret":"REDACTED"`, "/keys?REDACTED", "@s3.invalid", `"connect.programs":"load"`} {
		if got := d.want(200, shown, "GET nodes/self/settings", ""); strings.Contains(got, "password") {
			t.Fatal(got)
		}
	}
	if got := d.want(200, `"version":"1.2.3"`, "GET nodes", ""); strings.Contains(got, "s3.endpoint") {
		t.Errorf("the list, which needs no describe-configs, has settings: %s", got)
	}
}

// Goal: any node shows and steers all nodes, the balancer and the backups, also while one is down. Method: three nodes.
func TestAdminCluster(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	config := cluster.Config{Link: loopback, Backup: backup.Config{URL: t.TempDir()}}
	first := open(t, config)
	first.want(204, "", "PATCH balancer", `{"mode":"paused"}`)
	first.want(201, "", "POST topics", `{"name":"uneven","partitions":6,"replicas":1}`)
	config.Join = []string{first.LinkAddr().String()}
	second := open(t, config)
	config.Rack, config.Program.Version = "east", "9.9"
	third := open(t, config)
	first.poll("three voters", func() (string, bool) {
		_, got := first.ask("GET cluster", "")
		return got, strings.Count(got, `"votes":true`) == 3
	})
	second.until(`"from":[1],"to":[3],"reason":"to even out replicas"`, "GET balancer")
	first.want(204, "", "DELETE topics/uneven", "")
	first.want(204, "", "PATCH balancer", `{"mode":"on"}`)
	first.want(201, "", "POST topics", `{"name":"t","partitions":6,"replicas":3}`)
	first.want(200, `"authentication":false,"user":"ANONYMOUS"`, "GET whoami", "")
	first.until(`"version":"9.9"`, "GET nodes")
	first.want(200, `"rack":"east"`, "GET nodes/3/settings", "")
	first.want(404, "", "POST nodes/4/drain", "")

	second.want(204, "", "POST nodes/1/drain", "")
	third.until(`"controller":false,"up":true,"state":"drained","leads":0`, "GET nodes")
	third.until(`"waiting":"node 1 is draining"`, "GET balancer")
	first.want(204, "", "POST nodes/self/undrain", "")
	first.want(204, "", "PATCH balancer", `{"mode":"paused","move_rate":5000000}`)
	second.until(`"mode":"paused","move_rate":5000000,"replace_after_ms":900000,"waiting":"it is paused"`, "GET balancer")
	first.want(400, "", "PATCH balancer", `{"mode":"off"}`)

	check(t, os.WriteFile(filepath.Join(config.Backup.URL, "file"), nil, 0o600))
	second.want(204, "", "POST backups/start", fmt.Sprintf(`{"url":%q}`, config.Backup.URL+"/file/below"))
	first.until(`"running":[],"failures":[{"node":2`, "GET backups/status")
	first.want(403, "POLICY_VIOLATION", "POST backups/start", fmt.Sprintf(`{"url":%q}`, t.TempDir()))

	check(t, third.Close())
	first.until(`"rack":"east","controller":false,"up":false`, "GET nodes")
	first.want(503, "", "GET nodes/3/settings", "")
	first.until(`"up":false`, "GET cluster")
	first.until(`"last_ms":-1,"next_ms":-1,"unresponsive_nodes":[3]`, "GET backups/status")
	second.want(204, "", "POST backups/start", "")
	first.until(`"backups":[{"id":"2`, "GET backups")
	second.until(`"running":[]`, "GET backups/status")
	first.until(`"last_ms":1`, "GET backups/status")

	first.want(200, "", "POST topics/t/records", numbered(6, `{"value":"`+strings.Repeat("x", 900_000)+`","partition":%d}`), lines)
	second.want(204, "", "POST backups/start", `{"rate":1}`) // beyond its first burst, the upload takes days
	first.until(`"running":[{"node":2`, "GET backups/status")
	second.want(412, "already running", "POST backups/start", "")
}

// Goal: the error of a backup, which may name anything, needs alter on the cluster. Method: it names the location.
func TestAdminBackupErrorsNeedAlter(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	location := t.TempDir()
	admin := openAsAdmin(t, cluster.Config{Backup: backup.Config{URL: location}})
	check(t, os.WriteFile(filepath.Join(location, "obstacle"), nil, 0o600))
	admin.want(204, "", "POST backups/start", fmt.Sprintf(`{"url":%q}`, location+"/obstacle"))
	admin.until("obstacle", "GET backups/status")
	ann := admin.newUser("ann", "describe cluster")
	if got := ann.want(200, `"failures":[{"node":1`, "GET backups/status", ""); strings.Contains(got, location) {
		t.Error(got)
	}
}
