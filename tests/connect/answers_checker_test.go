//go:build integration

package connect

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"flag"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/millstream-io/millstream/tests/servers"
)

var settleTime = flag.Duration("settle", 0, "for a -binary without FLUSH: wait this long instead, and take its notices for warnings")

// reply is all that a reader gets for one statement.
type reply struct {
	rows         [][]string
	fields       []pgconn.FieldDescription
	typeWarnings []string // about a type or a collation
	problems     []string // other warnings, and the error
	err          error
}

// ask runs a statement once.
func (p viewsPipeline) ask(text string) (r reply) {
	p.t.Helper()
	config, err := pgconn.ParseConfig("postgres://test@" + p.address + "/millstream?sslmode=disable")
	succeed(p.t, err)
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		switch {
		case n.Severity != "WARNING" && (*settleTime == 0 || !strings.Contains(n.Message, "warning")):
		case strings.Contains(n.Message, "may differ from the database's"):
			r.typeWarnings = append(r.typeWarnings, n.Message)
		default:
			r.problems = append(r.problems, n.Message)
		}
	}
	ctx, cancel := context.WithTimeout(p.t.Context(), timeLimit/3)
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, config)
	succeed(p.t, err)
	defer func() { _ = conn.Close(ctx) }()
	result := conn.ExecParams(ctx, text, nil, nil, nil, nil)
	r.fields = slices.Clone(result.FieldDescriptions())
	for result.NextRow() {
		values := make([]string, len(r.fields))
		for i, v := range result.Values() {
			if values[i] = string(v); v == nil {
				values[i] = servers.Null
			}
		}
		r.rows = append(r.rows, values)
	}
	_, r.err = result.Close()
	if e, ok := r.err.(*pgconn.PgError); ok {
		r.problems = append(r.problems, e.Error()+" "+e.Hint)
	} else if r.err != nil {
		p.t.Fatalf("%s: %v\n%q\n%s", text, r.err, p.run("SHOW QUERIES"), p.node.Log())
	}
	return r
}

// flush is FLUSH of all, or of some names.
func (p viewsPipeline) flush(names ...string) error {
	if *settleTime > 0 {
		<-time.After(*settleTime)
		return nil
	}
	return p.ask("FLUSH " + strings.Join(names, ", ")).err
}

// expectation is the database's answer, and what else a reader may get.
type expectation struct {
	rows        [][]string
	impossible  bool // the query uses a column that has gone
	postgres    bool
	anySpelling bool // a value stands for a group of equal ones, such as 1.5 and 1.50
	mayWarn     bool // more than rows have changed
}

type verdict string

const (
	exactAnswer     verdict = "exact"
	warnedOfType    verdict = "warned of a type"
	warnedOfProblem verdict = "warned of a problem"
	falseWarning    verdict = "false warning"
	wrongAnswer     verdict = "silently wrong"
)

func (e expectation) judge(r reply) (verdict, string) {
	switch {
	case r.problems != nil && e.mayWarn:
		return warnedOfProblem, strings.Join(r.problems, "\n")
	case r.problems != nil:
		return falseWarning, strings.Join(r.problems, "\n")
	case e.impossible:
		return wrongAnswer, "it uses a column that has gone"
	case r.typeWarnings != nil:
		return warnedOfType, strings.Join(r.typeWarnings, "\n")
	}
	if why := rowsDiffer(e.normalized(e.rows, r.fields, false), e.normalized(r.rows, r.fields, true)); why != "" {
		return wrongAnswer, why
	}
	return exactAnswer, ""
}

func (e expectation) normalized(rows [][]string, fields []pgconn.FieldDescription, ours bool) (all [][]string) {
	for _, values := range rows {
		values = slices.Clone(values)
		for i := range min(len(values), len(fields)) {
			if values[i] != servers.Null {
				values[i] = e.normalize(values[i], fields[i].DataTypeOID, ours)
			}
		}
		all = append(all, values)
	}
	return all
}

var paddedFraction = regexp.MustCompile(`\.0+$|(\.\d*[1-9])0+$`)

// normalize removes what only the printing of a value adds. PostgreSQL's text is compared as it is, except that json is read as jsonb.
func (e expectation) normalize(text string, oid uint32, ours bool) string {
	if oid == pgtype.JSONBOID {
		return sortedJSON(text)
	} else if e.postgres && !e.anySpelling {
		return text
	}
	switch oid {
	case pgtype.BoolOID:
		return strings.NewReplacer("\x00", "f", "\x01", "t", "0", "f", "1", "t").Replace(text)
	case pgtype.ByteaOID:
		if !ours && !e.postgres {
			return `\x` + hex.EncodeToString([]byte(text))
		}
	case pgtype.Int4OID, pgtype.Int8OID, pgtype.NumericOID, pgtype.Float4OID, pgtype.Float8OID:
		if f, err := strconv.ParseFloat(text, 32); err == nil && oid == pgtype.Float4OID && !e.postgres {
			return strconv.FormatFloat(f, 'g', 6, 32) // all that MariaDB prints
		} else if n, ok := new(big.Rat).SetString(text); ok {
			return n.RatString()
		}
	case pgtype.TimeOID, pgtype.TimestampOID, pgtype.TimestamptzOID, pgtype.IntervalOID:
		return strings.Replace(paddedFraction.ReplaceAllString(strings.TrimSuffix(text, "+00"), "$1"), "1 day", "24:00:00", 1)
	}
	if e.anySpelling {
		return strings.ToLower(strings.TrimRight(text, " "))
	}
	return text
}

func sortedJSON(text string) string {
	var tree any
	d := json.NewDecoder(strings.NewReader(text))
	if d.UseNumber(); d.Decode(&tree) != nil {
		return text
	}
	sorted, _ := json.Marshal(tree) // it was just decoded
	return string(sorted)
}

// Goal: the checker finds wrong answers and false warnings. Method: a negative control with the smallest fault of each kind.
func TestAnswersChecker(t *testing.T) {
	for oid, pair := range map[uint32][2]string{
		pgtype.TimestampOID: {"2024-01-01 00:00:00.000001", "2024-01-01 00:00:00"}, pgtype.TimeOID: {"00:00:10.10", "00:00:10.01"},
		pgtype.Int8OID: {"9007199254740993", "9007199254740992"}, pgtype.Float8OID: {"0.1", "0.10000000149011612"},
		pgtype.JSONBOID: {"null", servers.Null}, pgtype.TextOID: {"", servers.Null}, pgtype.BoolOID: {"\x01", "f"},
		pgtype.ByteaOID: {"\x01\x00", `\x0001`},
	} {
		for _, e := range []expectation{{}, {postgres: true}, {anySpelling: true, mayWarn: true}} {
			e.rows = [][]string{pair[:1]}
			for _, rows := range [][][]string{{pair[1:]}, nil, {pair[:1], pair[:1]}} {
				if got, _ := e.judge(reply{rows: rows, fields: []pgconn.FieldDescription{{DataTypeOID: oid}}}); got != wrongAnswer {
					t.Errorf("%q for %+v is %s", rows, e, got)
				}
			}
		}
	}
	if got, _ := (expectation{}).judge(reply{problems: []string{"paused"}}); got != falseWarning {
		t.Errorf("a warning after changes of rows is %s", got)
	}
	if got, _ := (expectation{impossible: true, mayWarn: true}).judge(reply{typeWarnings: []string{"order"}}); got != wrongAnswer {
		t.Errorf("an answer from a dropped column is %s", got)
	}
}
