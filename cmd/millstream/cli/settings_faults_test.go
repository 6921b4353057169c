//go:build node || integration

package cli

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: a value that the node rejects is reported by its setting. Method: one such option, and every pair of the table.
func TestFaultsNameSettings(t *testing.T) {
	commandLine(t, "", nil, "server", "check-config", "--data", "d", "--tasks-workers", "-3").must(t, 2).
		says(t, "tasks.workers (option --tasks-workers): -3")
	for option, want := range map[string]string{
		"--tls-cert": "tls: tls.cert and tls.key come together", "--oauth-audience": "oauth: ", "--security-super-users": "security: users",
	} {
		commandLine(t, "", nil, "server", "check-config", "--data", "d", option, "User:x").must(t, 2).says(t, want)
	}
	for option, want := range map[string]string{
		"--backup-keep=3":      "backup.keep and backup.keep_for: they apply after scheduled backups, and there is no backup.interval",
		"--backup-interval=1h": "backup.interval (option --backup-interval): a schedule needs backup.url",
		"--backup-keep=-1":     "backup: its interval",
	} {
		o := commandLine(t, "", nil, "server", "check-config", "--data", "d", option).must(t, 2)
		if o.says(t, want); strings.Contains(o.stderr, "Backup") {
			t.Errorf("%s: %s", option, o.stderr)
		}
	}
	if section, _ := sectionOfField("Security.KafkaTLS"); section != "kafka.tls" {
		t.Errorf("the TLS of the Kafka listener is in %q", section)
	}
	for field, key := range settingOfField {
		if !slices.ContainsFunc(settings, func(s setting) bool { return s.key == key }) {
			t.Errorf("there is no setting %s", key)
		}
		in := reflect.TypeFor[cluster.Config]()
		for name := range strings.SplitSeq(field, ".") {
			f, ok := in.FieldByName(name)
			if !ok {
				t.Fatalf("there is no field %s", field)
			}
			in = f.Type
		}
	}
}
