package compatibility

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: what scrapes or probes a job of an earlier build can do so with this one. Method: the patterns that the sources of package
// host give to a mux, against the list of what was released.
func TestJobRoutesStay(t *testing.T) {
	sources, err := filepath.Glob(root + "/cluster/host/*.go")
	check(t, err)
	pattern := regexp.MustCompile(`\.Handle(?:Func)?\("([A-Z]+ /[^"]*)"`)
	var have []string
	for _, file := range sources {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		text, err := os.ReadFile(file)
		check(t, err)
		for _, route := range pattern.FindAllSubmatch(text, -1) {
			have = append(have, string(route[1]))
		}
	}
	promise.Keep(t, "testdata/promised_job_routes.txt", have)
}
