package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/app/rows"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/query"
)

func (s *shell) appQueryCommand() *urfave.Command {
	return &urfave.Command{
		Name: "query", Usage: "print rows of a store: of one key, of a range of keys, or all", ArgsUsage: "APP STORE [KEY]",
		Description: "Keys are written as the store has them: text for strings and JSON, a number for int64, int32 and\n" +
			"float64, true or false, and hexadecimal digits for everything else. Rows are committed ones.",
		Flags: []urfave.Flag{
			&urfave.StringFlag{Name: "from", Usage: "rows from `KEY` on"},
			&urfave.StringFlag{Name: "to", Usage: "rows before `KEY`"},
			&urfave.StringFlag{Name: "since", Usage: "windows that begin at `TIME` or later: 2026-01-31T12:00:00Z, a date, -1h"},
			&urfave.StringFlag{Name: "until", Usage: "windows that begin before `TIME`"},
			&urfave.IntFlag{Name: "partition", Value: -1, Usage: "only the task of partition `P`"},
			&urfave.BoolFlag{Name: "reverse", Usage: "each task's rows from the last to the first"},
			&urfave.Int64Flag{Name: "number", Aliases: []string{"n"}, Usage: "stop after `N` rows"},
			&urfave.StringFlag{Name: "format", Aliases: []string{"f"},
				Usage: "`FORMAT` of a row: %k key, %v value, %T event time in ms, %p partition, %w and %W start and end of the window in ms"},
			&urfave.StringFlag{Name: "output", Usage: "`FORM`: json prints one object a line"},
			addrFlag(), timeoutFlag(),
		},
		Action: s.appQuery,
	}
}

// storeQuery is one run of app query.
type storeQuery struct {
	rows.Query
	c     *urfave.Context
	write func(dst []byte, r rows.Row) []byte
}

func (s *shell) appQuery(c *urfave.Context) error {
	if n := c.NArg(); n < 2 || n > 3 {
		return usage("app query takes APP STORE [KEY], %d given", n).hint("millstream app query --help")
	}
	if form := c.String("output"); form != "" && form != "json" {
		return usage("unknown form %q for --output", form).hint("json")
	}
	if c.NArg() == 3 && (c.IsSet("from") || c.IsSet("to")) {
		return usage("a KEY and --from or --to exclude each other").hint("one of them")
	}
	cl, err := s.connect(c.Context, c)
	if err != nil {
		return err
	}
	defer cl.Close()
	q, err := storeQueryOf(c, cl)
	if err != nil {
		return err
	}
	if err := q.bound(); err != nil {
		return err
	}
	out := bufio.NewWriter(s.Stdout)
	n, err := q.print(out, q.Rows(c.Context))
	if err = errors.Join(err, out.Flush()); err != nil {
		return err
	}
	if n == 0 && q.Key != nil {
		return fail(exitNotFound, fmt.Sprintf("store %q has no row of that key", q.Store.Name)).
			hint("what is not committed yet does not show")
	}
	return nil
}

// print writes rows as they come, and says how many.
func (q *storeQuery) print(out io.Writer, found iter.Seq2[rows.Row, error]) (n int64, err error) {
	var line []byte
	for r, err := range found {
		if err != nil {
			return n, refused(fmt.Sprintf("store %q could not be read", q.Store.Name), err)
		}
		line = q.write(line[:0], r)
		if _, err := out.Write(line); err != nil {
			return n, fmt.Errorf("print a row: %w", err)
		}
		if n++; n == q.c.Int64("number") {
			break
		}
	}
	return n, nil
}

// paced bounds each question, not all of them together: a store may have many pages.
type paced struct {
	topology.Querier
	timeout time.Duration
}

// QueryRow implements topology.Querier.
func (p paced) QueryRow(ctx context.Context, g query.Get) (query.Got, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	return p.Querier.QueryRow(ctx, g)
}

// QueryPage implements topology.Querier.
func (p paced) QueryPage(ctx context.Context, s query.Scan) (query.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	return p.Querier.QueryPage(ctx, s)
}

func storeQueryOf(c *urfave.Context, cl *client.Client) (*storeQuery, error) {
	q := &storeQuery{c: c, Query: rows.Query{Querier: paced{cl, c.Duration("timeout")}, App: c.Args().Get(0)}}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	text, err := cl.DrawApp(ctx, q.App, "json")
	name := c.Args().Get(1)
	var names []string
	if err == nil {
		q.Store, names, err = rows.Store(text, name)
	}
	if err != nil {
		return nil, refused(fmt.Sprintf("application %q could not be queried", q.App), err)
	}
	if q.Store.Name == "" {
		f := fail(exitNotFound, fmt.Sprintf("application %q has no store %q", q.App, name))
		return nil, f.because("it has: %s", orDash(joined(names))).hint("millstream app describe %s", q.App)
	}
	if c.NArg() == 3 {
		if q.Key, err = parseKey(q.Store.KeyFormat, c.Args().Get(2)); err != nil {
			return nil, err
		}
	}
	if p := c.Int("partition"); p >= 0 {
		q.Options = append(q.Options, topology.OnPartition(record.Partition(p)))
	}
	if c.Bool("reverse") {
		q.Options = append(q.Options, topology.Backwards())
	}
	return q, q.chooseForm()
}

// bound reads the options that bound keys and windows.
func (q *storeQuery) bound() (err error) {
	for i, key := range []*[]byte{&q.Lo, &q.Hi} {
		flag := []string{"from", "to"}[i]
		if !q.c.IsSet(flag) {
			continue
		}
		if q.Windowed() {
			return usage("--%s is for stores without windows", flag).hint("--since and --until bound windows")
		}
		if *key, err = parseKey(q.Store.KeyFormat, q.c.String(flag)); err != nil {
			return err
		}
	}
	for i, at := range []*time.Time{&q.Since, &q.Until} {
		flag := []string{"since", "until"}[i]
		if !q.c.IsSet(flag) {
			continue
		}
		if !q.Windowed() {
			return usage("--%s is for stores of windows", flag).hint("--from and --to bound keys")
		}
		var ok bool
		if *at, ok = seek.ParseTime(q.c.String(flag), time.Now()); !ok {
			return usage("--%s %q is no time", flag, q.c.String(flag)).hint("2026-01-31T12:00:00Z, 2026-01-31, or -1h")
		}
	}
	return nil
}
