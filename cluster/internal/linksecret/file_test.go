package linksecret

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/actors/link"
)

const oldSecret, newSecret = "old-marker-0123456789", "new-marker-0123456789"

// Goal: a file that is broken, gone or half written leaves the secrets as they were, and says so once. Method: look by hand.
func TestSecretFileBreaks(t *testing.T) {
	log, file := &strings.Builder{}, filepath.Join(t.TempDir(), "secrets")
	ring, err := link.NewSecrets([]byte(oldSecret))
	if err != nil {
		t.Fatal(err)
	}
	f := &File{name: file, logger: slog.New(slog.NewTextHandler(log, nil)), ring: ring, taken: [][]byte{[]byte(oldSecret)}}
	f.look()
	for i, c := range []struct {
		text, taken     string
		warnings, notes int
	}{
		{"a-marker-", oldSecret, 2, 1}, {"a-marker-", oldSecret, 2, 1}, {"", oldSecret, 3, 1}, {oldSecret, oldSecret, 3, 0},
		{newSecret[:17], oldSecret, 3, 0}, {newSecret, oldSecret, 3, 0}, {newSecret, newSecret, 3, 0},
	} {
		if err := os.WriteFile(file, []byte(c.text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		f.look()
		warnings, leaks := strings.Count(log.String(), "WARN"), strings.Contains(log.String(), "-marker-")
		if string(f.taken[0]) != c.taken || warnings != c.warnings || len(f.Notes()) != c.notes || leaks {
			t.Errorf("look %d: %s, notes %q, log %s", i, f.taken, f.Notes(), log)
		}
	}
	if _, err := readSecrets(t.TempDir()); err == nil {
		t.Error("a directory is read")
	}
}

// Goal: the secrets of a file are the same whichever editor wrote it, and what could be taken wrongly is rejected without being
// shown. Method: seeded ways to write two secrets, and examples.
func TestParseSecrets(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	some := func(of ...string) string { return of[rng.IntN(len(of))] }
	for range 200 {
		text := some("", "\ufeff") + some("", " ", "\r\n") + oldSecret + some("\n", "\r", "\r\n", " \t\n\n", "\n\ufeff") +
			newSecret + some("", "\n", "\r\n \r\n")
		if got, err := parseSecrets([]byte(text)); err != nil || fmt.Sprintf("%s", got) != "["+oldSecret+" "+newSecret+"]" {
			t.Fatalf("%q: %q, %v", text, got, err)
		}
	}
	byPowerShell := "\xff\xfe" + strings.Join(strings.Split(oldSecret+"\r\n", ""), "\x00") + "\x00"
	if got, err := parseSecrets([]byte(byPowerShell)); err != nil || string(got[0]) != oldSecret {
		t.Errorf("UTF-16: %q, %v", got, err)
	}
	for _, text := range []string{
		"", "\n \n", "a-marker-", "#" + oldSecret, oldSecret + "\t" + newSecret, "\xff\xfe" + oldSecret, oldSecret + "\x00",
		"\xff" + oldSecret, byPowerShell + newSecret, byPowerShell + newSecret + "\n", // one of these two has an even length
		strings.Repeat(oldSecret+"\n", link.MaxSecrets+1),
	} {
		if _, err := parseSecrets([]byte(text)); err == nil || strings.Contains(err.Error(), "marker") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// Goal: no file crashes its reader, and what it takes the link takes. Method: fuzz.
func FuzzSecretFile(f *testing.F) {
	f.Add([]byte("\ufeff" + oldSecret + "\r\n\r\n" + newSecret))
	f.Fuzz(func(t *testing.T, text []byte) {
		secrets, err := parseSecrets(text)
		if err != nil {
			return
		}
		if _, err := link.NewSecrets(secrets...); err != nil || bytes.ContainsAny(slices.Concat(secrets...), "\r\n") {
			t.Errorf("%q: %v", secrets, err)
		}
	})
}
