package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/schemas"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

func (s *shell) schemaDiff(c *urfave.Context) error {
	from, badOld := versionAt(c, 1)
	to, badNew := versionAt(c, 2)
	if err := cmp.Or(schemaWords(c, 1, 3), badOld, badNew); err != nil {
		return err
	}
	subject := c.Args().First()
	return s.registry(c, "the versions could not be compared", func(ctx context.Context, r *schemas.Client) error {
		version := func(n schema.Number) (schema.Version, error) {
			if n == schema.Latest {
				return r.Version(ctx, subject, n, schema.NotDeleted)
			}
			return r.Version(ctx, subject, n, schema.AlsoDeleted)
		}
		next, err := version(to)
		if err == nil && c.NArg() == 1 {
			from, err = versionBefore(ctx, r, next)
		}
		if err != nil {
			return err
		}
		old, err := version(from)
		if err != nil {
			return err
		}
		s.printSchema("--- ", fmt.Sprintf("%s, version %d", subject, old.Number))
		s.printSchema("+++ ", fmt.Sprintf("%s, version %d", subject, next.Number))
		for _, line := range lineDiff(comparedLines(old), comparedLines(next)) {
			s.printSchema(line[:2], line[2:])
		}
		return s.printReaders(ctx, r, old, next)
	})
}

func versionBefore(ctx context.Context, r *schemas.Client, next schema.Version) (schema.Number, error) {
	all, err := r.Versions(ctx, next.Subject, schema.NotDeleted)
	for _, v := range slices.Backward(all) {
		if v.Subject == next.Subject && v.Number < next.Number {
			return v.Number, nil
		}
	}
	return 0, cmp.Or[error](err, fail(exitNotFound, fmt.Sprintf("%q has only one version", next.Subject)).hint("`millstream schema get`"))
}

func comparedLines(v schema.Version) (lines []string) {
	for _, ref := range v.References {
		lines = append(lines, fmt.Sprintf("refers to %s=%s:%d", ref.Name, ref.Subject, ref.Number))
	}
	return append(lines, schemaLines(v.Schema)...)
}

// printReaders prints for each of two versions whether it can read the other's records.
func (s *shell) printReaders(ctx context.Context, r *schemas.Client, both ...schema.Version) error {
	language := languages.All()[both[0].Type]
	if language == nil || both[0].Type != both[1].Type {
		s.printSchema("\n", fmt.Sprintf("%s and %s cannot be compared", both[0].Type, both[1].Type))
		return nil
	}
	var parsed [2]schema.Parsed
	for i, v := range both {
		var err error
		parsed[i], err = schema.Parse(language, v.Schema, func(ref schema.Reference) (schema.Schema, error) {
			referred, err := r.Version(ctx, ref.Subject, ref.Number, schema.AlsoDeleted)
			return referred.Schema, err
		})
		if err != nil {
			return err
		}
	}
	fmt.Fprintln(s.Stdout)
	for writer, reader := range []int{1, 0} {
		differences := parsed[reader].Misreads(parsed[writer])
		if len(differences) == 0 {
			fmt.Fprintf(s.Stdout, "version %d reads what version %d writes\n", both[reader].Number, both[writer].Number)
		}
		s.printSchema(fmt.Sprintf("version %d cannot read what version %d writes: ", both[reader].Number, both[writer].Number), differences...)
	}
	return nil
}

// maxDiffCells bounds the table of lineDiff. Beyond it, everything between the first and the last change counts as changed.
const maxDiffCells = 1 << 24

// lineDiff returns all lines, each with a two-character prefix: "- " if only a has it, "+ " if only b has it, otherwise blanks.
func lineDiff(a, b []string) (lines []string) {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		lines, a, b = append(lines, "  "+a[0]), a[1:], b[1:]
	}
	n, m := len(a), len(b)
	for n > 0 && m > 0 && a[n-1] == b[m-1] {
		n, m = n-1, m-1
	}
	common := func(int, int) int32 { return 0 } // how many lines a[i:n] and b[j:m] share
	if n*m <= maxDiffCells {
		table := make([]int32, (n+1)*(m+1))
		common = func(i, j int) int32 { return table[i*(m+1)+j] }
		for i := n - 1; i >= 0; i-- {
			for j := m - 1; j >= 0; j-- {
				table[i*(m+1)+j] = max(common(i+1, j), common(i, j+1))
				if a[i] == b[j] {
					table[i*(m+1)+j] = common(i+1, j+1) + 1
				}
			}
		}
	}
	for i, j := 0, 0; i < len(a) || j < len(b); {
		switch {
		case i >= n && j >= m, i < n && j < m && a[i] == b[j]:
			lines, i, j = append(lines, "  "+a[i]), i+1, j+1
		case j >= m, i < n && common(i+1, j) >= common(i, j+1):
			lines, i = append(lines, "- "+a[i]), i+1
		default:
			lines, j = append(lines, "+ "+b[j]), j+1
		}
	}
	return lines
}
