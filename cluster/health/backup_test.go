package health

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
)

// Goal: health never advises deleting an intact backup. Method: the remedy of each cause.
func TestUnrestorableRemedy(t *testing.T) {
	for cause, want := range map[string]string{
		placement.BackupLost: "prune URL --id b", placement.BackupArchived: "retrieve", placement.BackupNeedsKey: "key_file", "": "verify",
	} {
		v := placement.BackupVerification{Unrestorable: 2, Newest: "b", Cause: cause}
		c, _ := UnrestorableBackup([]placement.BackupReport{{Verification: v}})
		if !strings.Contains(c.Remedy, want) || strings.Contains(c.Remedy, "prune") != (cause == placement.BackupLost) {
			t.Errorf("%q: %s", cause, c.Remedy)
		}
	}
}
