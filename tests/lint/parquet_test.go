package lint

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Goal: an embedding program links Parquet only if it names iceberg-sink. Method: ask `go list` which of the packages that such a program
// can import lead to the library. The connector itself is the negative control.
func TestOnlyIcebergSinkLinksParquet(t *testing.T) {
	const library, connector = "github.com/parquet-go/parquet-go", module + "/cluster/connectors/iceberg"
	dir, err := root()
	if err != nil {
		t.Fatal(err)
	}
	list := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Deps " "}}`,
		"./proto/...", "./state/...", "./partition/...", "./topology/...", "./actors/...", "./cluster/...")
	list.Dir = dir
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var linking []string
	for line := range strings.Lines(string(out)) {
		if paths := strings.Fields(line); slices.Contains(paths, library) && !covers(connector+"/internal", paths[0]) {
			linking = append(linking, paths[0])
		}
	}
	if !slices.Equal(linking, []string{connector}) {
		t.Errorf("%q link Parquet; only %s may, and must", linking, connector)
	}
}
