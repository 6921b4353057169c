package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/connectors"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/backoff"
)

// The values of report.Comparison.Result.
const (
	tableDiffers      = "differs"
	tableIncomparable = "cannot be compared"
)

func (s *shell) connectCompare(c *urfave.Context) error {
	if err := connectorNames(c); err != nil {
		return err
	}
	if err := checkOutput(c.String("output")); err != nil {
		return err
	}
	name, asked := c.Args().First(), report.Compare{Tables: c.Args().Tail()}
	what := fmt.Sprintf("connector %q rejected the request", name)
	if err := s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) (err error) {
		asked, err = cl.Compare(ctx, name, asked)
		return err
	}); err != nil {
		return err
	}
	if len(asked.Tables) == 0 {
		return fail(exitFailure, fmt.Sprintf("connector %q has no table to compare", name)).
			hint("postgres-cdc and mysql-cdc compare the tables that they capture")
	}
	results, err := s.awaitComparisons(c, name, asked.Tables)
	if err != nil {
		return err
	}
	if err := s.show(c.String("output"), comparisonListing(results)); err != nil {
		return err
	}
	byResult := map[string][]string{}
	for _, r := range results {
		byResult[r.Result] = append(byResult[r.Result], r.Table)
	}
	if tables := byResult[tableDiffers]; tables != nil {
		return fail(exitFailure, "not all tables equal their topics").because("%.300s", strings.Join(tables, ", ")).
			hint("`millstream connect snapshot %s TABLE --truncate` reads a table again", name)
	}
	if tables := byResult[tableIncomparable]; tables != nil {
		return fail(exitPartial, "not all tables can be compared").because("%.300s", strings.Join(tables, ", "))
	}
	return nil
}

// awaitComparisons has no time limit, since a large table takes hours. --timeout bounds each of its requests.
func (s *shell) awaitComparisons(c *urfave.Context, name string, tables []string) ([]report.Comparison, error) {
	const what = "the comparison has not ended"
	policy := backoff.Policy{Min: 50 * time.Millisecond, Max: 2 * time.Second}
	for attempt := 0; ; attempt++ {
		var status report.Status
		if err := s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) (err error) {
			status, err = cl.Status(ctx, name)
			return err
		}); err != nil {
			return nil, err
		}
		byTable := map[string]report.Comparison{}
		for _, r := range status.Comparisons {
			byTable[r.Table] = r
		}
		var results []report.Comparison
		for _, table := range tables {
			gone := report.Comparison{Table: table, Result: tableIncomparable, Detail: "it is no longer captured"}
			results = append(results, cmp.Or(byTable[table], gone))
		}
		if !slices.ContainsFunc(results, func(r report.Comparison) bool { return r.Pending }) {
			return results, nil
		}
		if status.Connector.State != report.Running || tasksIn(status, report.Failed) > 0 {
			return nil, fail(exitFailure, what).because("connector %s does not run", name).
				hint("it goes on after `millstream connect resume %s`", name)
		}
		if err := policy.Wait(c.Context, attempt); err != nil {
			return nil, err
		}
	}
}

func comparisonListing(all []report.Comparison) listing {
	l := listing{columns: []string{"table", "compared", "result", "detail"}, value: all}
	for _, c := range all {
		at, detail := "never", oneLine(c.Detail)
		if !c.Time.IsZero() {
			at = c.Time.Format(time.RFC3339)
		}
		if c.Pending {
			detail = strings.TrimPrefix(detail+"; a requested comparison is pending", "; ")
		}
		l.rows, l.names = append(l.rows, []string{c.Table, at, orDash(c.Result), orDash(detail)}), append(l.names, c.Table)
	}
	return l
}
