package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// binary is a program of this checkout, built once per test process.
type binary struct {
	name string
	once sync.Once
	path string
	out  []byte
	err  error
}

var light, full = binary{name: "millstream"}, binary{name: "millstream-full"}

// Binary returns the path of the millstream binary.
func Binary(t testing.TB) string {
	t.Helper()
	return light.built(t)
}

// FullBinary returns the path of millstream-full, which has all connectors.
func FullBinary(t testing.TB) string {
	t.Helper()
	return full.built(t)
}

func (b *binary) built(t testing.TB) string {
	t.Helper()
	b.once.Do(func() {
		dir, err := os.MkdirTemp("", "millstream-bin-")
		if err != nil {
			b.err = err
			return
		}
		b.path = filepath.Join(dir, b.name)
		cmd := exec.Command("go", "build", "-o", b.path, "./cmd/"+b.name)
		cmd.Dir = Root()
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		b.out, b.err = cmd.CombinedOutput()
	})
	if b.err != nil {
		t.Fatalf("build the binary: %v\n%s", b.err, b.out)
	}
	return b.path
}

// Remove deletes the binaries; TestMain calls it after the tests.
func Remove() {
	for _, b := range []*binary{&light, &full} {
		if b.path != "" {
			_ = os.RemoveAll(filepath.Dir(b.path))
		}
	}
}

// Root is the top folder of the checkout: the first above the test's folder that has the program. What the compiler knows of
// its files does not tell it under -trimpath.
func Root() string {
	folder, _ := filepath.Abs(".")
	for above := filepath.Dir(folder); above != folder; folder, above = above, filepath.Dir(above) {
		if _, err := os.Stat(filepath.Join(folder, "cmd", "millstream", "main.go")); err == nil {
			break
		}
	}
	return folder
}

// Kcat returns the path of kcat, or skips the test with the reason.
func Kcat(t testing.TB) string {
	t.Helper()
	path, err := exec.LookPath("kcat")
	if err != nil {
		t.Skip("kcat is not installed")
	}
	return path
}
