package stored

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: each commit that began a format has its archive. Method: the commits in the table of
// README.md against the names of the archives.
func TestDocumentNamesEachFormat(t *testing.T) {
	text, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## The data directory\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var told, have []string
	for _, row := range regexp.MustCompile("(?m)^\\|[^|]*\\| `([0-9a-f]+)` \\|").FindAllStringSubmatch(section, -1) {
		told = append(told, row[1])
	}
	archives, err := filepath.Glob("testdata/*.tar.zst")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range archives {
		commit, _, _ := strings.Cut(strings.TrimSuffix(filepath.Base(file), ".tar.zst"), "-")
		have = append(have, commit)
	}
	have = slices.Compact(have)
	slices.Sort(told)
	told = slices.Compact(told) // one commit may have written the samples of several formats
	if !slices.Equal(told, have) {
		t.Errorf("README.md names the formats of %q, testdata has those of %q", told, have)
	}
}

// Goal: no format changes without an archive of the old one and the new one. Method: the versions that the sources write into
// files, against those of the newest archive, which testdata/formats.txt lists.
func TestFormatsHaveArchives(t *testing.T) {
	version := regexp.MustCompile(`(?m)^\s*(?:const )?(\w*Version|\w*Revision|\w*Layout|version)(?: +[\w.]+)? += +([1-9][0-9]*)(?: +//.*)?$`)
	notFormats := []string{
		"cluster/connectors/postgres oldestVersion", "cluster/gateway/kafka wireInvalidUpdateVersion",
		"partition/partitiontest disabledVersion", "state/schema InvalidVersion", "state/schema UnknownVersion",
		"topology/sql/dataflow FirstLayout", "topology/sql/dataflow appendingLayout", "cluster/connectors/kafka/internal/schemasync guidVersion",
	}
	var have []string
	for _, folder := range []string{"proto", "actors", "state", "partition", "topology", "cluster"} {
		err := filepath.WalkDir("../../"+folder, func(name string, d fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			text, err := os.ReadFile(name)
			for _, m := range version.FindAllStringSubmatch(string(text), -1) {
				dir := strings.TrimPrefix(filepath.ToSlash(filepath.Dir(name)), "../../")
				if constant := dir + " " + m[1]; !slices.Contains(notFormats, constant) {
					have = append(have, constant+" "+m[2])
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(have)
	got := strings.Join(have, "\n") + "\n"
	const list = "testdata/formats.txt"
	if *promise.Rewrite {
		if err := os.WriteFile(list, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("the newest archive has the formats\n%sand this build writes\n%sAdd an archive (tests/stored/write) and a row in "+
			"README.md when this format is done, then go test -rewrite", want, got)
	}
}
