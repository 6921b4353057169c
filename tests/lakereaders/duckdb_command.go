package lakereaders

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/millstream-io/millstream/tests/integration"
)

// InstallDuckDBCommand puts DuckDB's command line into a folder, as duckdb. It loads its extensions on first use, as a user's does, but
// from $CI_TOOLS: it downloads none.
func InstallDuckDBCommand(t testing.TB, folder string) {
	t.Helper()
	integration.Only(t)
	packages := filepath.Join(os.Getenv("CI_TOOLS"), "python/lakereaders/lib/python*/site-packages")
	programs, _ := filepath.Glob(filepath.Join(packages, "duckdb_cli/duckdb"))
	extensions, _ := filepath.Glob(filepath.Join(packages, "duckdb_extension_*/extensions/*/*.duckdb_extension"))
	if len(programs) == 0 || len(extensions) == 0 {
		t.Skip("python/lakereaders is not in $CI_TOOLS; `.ci/install python/lakereaders` puts it there")
	}
	home := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\nHOME=%q exec %q -cmd 'SET autoinstall_known_extensions = false' \"$@\"\n", home, programs[0])
	err := os.WriteFile(filepath.Join(folder, "duckdb"), []byte(script), 0o700)
	for _, file := range extensions {
		installed := filepath.Join(home, ".duckdb/extensions", filepath.Base(filepath.Dir(file)), runtime.GOOS+"_"+runtime.GOARCH)
		err = errors.Join(err, os.MkdirAll(installed, 0o700), os.Symlink(file, filepath.Join(installed, filepath.Base(file))))
	}
	if err != nil {
		t.Fatal(err)
	}
}
