package keyfile

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

// Goal: what is no small, ordinary file is rejected with its name and the cause. Method: one of each, and the largest that is
// read.
func TestRead(t *testing.T) {
	dir := t.TempDir()
	for name, size := range map[string]int{"full": MostBytes, "over": MostBytes + 1} {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if data, err := Read(filepath.Join(dir, "full")); err != nil || len(data) != MostBytes {
		t.Errorf("%d bytes, %v", len(data), err)
	}
	for name, want := range map[string]error{"over": ErrTooLarge, "": ErrNotOrdinary, "missing": fs.ErrNotExist} {
		name = filepath.Join(dir, name)
		if _, err := Read(name); !errors.Is(err, want) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Goal: a text is the same whichever editor saved it. Method: seeded ends of lines, marks and encodings.
func TestText(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	some := func(of ...string) string { return of[rng.IntN(len(of))] }
	for range 200 {
		end := some("\n", "\r\n", "\r")
		saved := []byte("\ufeffone" + end + some("", "\ufeff") + "twö 🔑" + end)
		if order := []binary.AppendByteOrder{nil, binary.LittleEndian, binary.BigEndian}[rng.IntN(3)]; order != nil {
			units := utf16.Encode([]rune(string(saved)))
			saved = nil
			for _, u := range units {
				saved = order.AppendUint16(saved, u)
			}
			if cut := Text(saved[:len(saved)-1]); utf8.Valid(cut) {
				t.Fatalf("half a character passes: %q", cut)
			}
		}
		if got := string(Text(saved)); got != "one\ntwö 🔑\n" {
			t.Fatalf("%q: %q", saved, got)
		}
	}
}
