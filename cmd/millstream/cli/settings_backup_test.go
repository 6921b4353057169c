package cli

import (
	"slices"
	"testing"
)

// Goal: backup.verify_rate 0 turns verification off, although zero is the default in Go. Method: the setting's parser.
func TestVerifyRateSetting(t *testing.T) {
	rate := backupSettings[slices.IndexFunc(backupSettings, func(s setting) bool { return s.key == "backup.verify_rate" })]
	for value, want := range map[string]int64{"0": -1, "1KiB": 1024} {
		var c serverConfig
		if err := rate.take(&c, value); err != nil || c.backup.VerifyRate != want {
			t.Errorf("%s gives %d, %v", value, c.backup.VerifyRate, err)
		}
	}
}
