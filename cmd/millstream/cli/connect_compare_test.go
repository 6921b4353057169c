//go:build node || integration

package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// Goal: the output of connect compare stays. Method: a table with each result and one without any, in each form.
func TestComparisonOutput(t *testing.T) {
	at := time.Date(2026, 5, 4, 9, 30, 0, 0, time.UTC)
	results := []report.Comparison{
		{Table: "public.orders", Result: "equal", Time: at},
		{Table: "public.stock", Result: tableDiffers, Detail: "1 row is missing", Time: at},
		{Table: "public.log", Result: tableIncomparable, Detail: "it is no longer captured", Time: at},
		{Table: "public.new", Pending: true},
	}
	var printed strings.Builder
	s := &shell{Process: Process{Stdout: &printed}}
	for _, form := range []string{"table", "json", "name"} {
		if err := s.show(form, comparisonListing(results)); err != nil {
			t.Fatal(err)
		}
	}
	golden(t, "connect_compare.txt", printed.String())
}
