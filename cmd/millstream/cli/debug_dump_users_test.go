//go:build node || integration

package cli

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: a dump of the metadata log shows nothing of a user, so no credential either. Method: the widest dump, in both forms, has only
// the head of the entry, which is known by its size.
func TestDumpShowsNoCredentials(t *testing.T) {
	dir := t.TempDir()
	m := clustertest.Start(t, cluster.Config{DataDir: dir})
	if err := errors.Join(m.Client().SetPassword(t.Context(), "marker", "a long password"), m.Close()); err != nil {
		t.Fatal(err)
	}
	large := regexp.MustCompile(`\d{3} bytes|"bytes":\d{3}`)
	for _, form := range []string{"table", "json"} {
		out := commandLine(t, "", nil, "debug", "dump-log", "__cluster_metadata", "--data", dir, "--contents", "--output", form).must(t, 0).stdout
		lines := strings.Split(strings.TrimSpace(out), "\n")
		if last := lines[len(lines)-1]; !large.MatchString(last) || len(last) > 200 || strings.Contains(out, "marker") {
			t.Errorf("the entry of the user is not the last line, or has more than its head:\n%s", out)
		}
	}
}
