//go:build integration

package real

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/stateful"
)

func TestMain(m *testing.M) {
	stateful.Child()
	embeddedChild()
	tellerChild()
	summingChild()
	if dir := os.Getenv(childDir); dir != "" {
		if err := runTransformer(dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	flag.Parse()
	code := m.Run()
	harness.Remove()
	os.Exit(code)
}

var long = flag.Bool("long", false, "run the tests that wait out sessions and elections too; a merge is tested with them")

// onlyLong skips a test that takes ten seconds or more, unless it is asked for.
func onlyLong(t *testing.T) {
	t.Helper()
	if !*long {
		t.Skip("only with -long")
	}
}
