package tiering

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"slices"
	"strings"
)

// site is where a folder is. A volume snapshot keeps the identity of every file, so only another site shows it. Its keys are a stored
// format, and empty values are unknown.
type site struct {
	Volume  string `json:"volume,omitempty"`  // ids with spaces
	Machine string `json:"machine,omitempty"` // see machineID
}

// siteOf blocks on the disk.
func siteOf(dir string) site { return site{volumeOf(dir), machineID("/etc/machine-id")} }

// replaces reports whether s is known to be another site. Volume ids decide if both have them, so a volume may move to another machine.
func (s site) replaces(known site) bool {
	if s.Volume != "" && known.Volume != "" {
		before := strings.Fields(known.Volume) // one is enough, since an array may have got a new disk
		return !slices.ContainsFunc(strings.Fields(s.Volume), func(id string) bool { return slices.Contains(before, id) })
	}
	return s.Machine != "" && known.Machine != "" && s.Machine != known.Machine
}

// machineID returns a hash of the id in a file of systemd's format, since the id itself is confidential. It returns "" if there is
// none, as in most containers, which therefore may move freely.
func machineID(path string) string {
	const idLength = 32 // the file may also be empty, or say "uninitialized"
	content, _ := os.ReadFile(path)
	id := strings.TrimSpace(string(content))
	if len(id) != idLength {
		return ""
	}
	sum := sha256.Sum256([]byte("millstream " + id))
	return hex.EncodeToString(sum[:8])
}
