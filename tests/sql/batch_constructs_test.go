package sql

import (
	"fmt"
	"slices"
	"strings"
)

// construct is a statement, and the same in Go.
type construct struct {
	name      string
	statement string
	key       string // the column that is the key of each record; "": not looked at
	waits     bool   // results come only when their window is over
	want      func(batchInput) []fields
}

const (
	asStream = "CREATE STREAM result AS SELECT "
	asTable  = "CREATE TABLE result AS SELECT "
	totals   = "count(*) AS n, sum(a) AS total"
)

func totalsOf(g []fields) fields { return fields{"n": count(g), "total": sum(present(g, "a"))} }

func positive(column string) func(fields) any {
	return func(r fields) any { return less(0.0, r[column]) }
}

func isOK(r fields) any { return r["ok"] }

func (in batchInput) final(name string) []fields { return table(in[name], float64(batchRounds)) }

func constructs() []construct {
	return slices.Concat(rowConstructs(), groupConstructs(), aggregateConstructs(), windowConstructs(), joinConstructs(), chainConstructs())
}

func rowConstructs() []construct {
	return []construct{
		{"star", asStream + "* FROM e", "k", false, func(in batchInput) []fields {
			return only(in["e"], "k", "id", "g", "h", "a", "b", "x", "s", "ok")
		}},
		{"filter", asStream + "k, id FROM e WHERE a > 0 OR NOT (ok AND b < 1)", "k", false, func(in batchInput) []fields {
			return only(where(in["e"], func(r fields) any { return or(less(0.0, r["a"]), not(and(r["ok"], less(r["b"], 1.0)))) }), "k", "id")
		}},
		{"logic", asStream + "k, id, ok AND a < b AS p, ok OR a < b AS q, a IS NULL AS r, h IS DISTINCT FROM b AS d, h IN (1, b) AS i, " +
			"h NOT IN (1, NULL) AS ni, a BETWEEN b AND 9 AS w, s LIKE '_b' AS l FROM e", "k", false, func(in batchInput) []fields {
			return project(in["e"], func(r fields) fields {
				below := less(r["a"], r["b"])
				return fields{"k": r["k"], "id": r["id"], "p": and(r["ok"], below), "q": or(r["ok"], below), "r": r["a"] == nil,
					"d": r["h"] != r["b"], "i": or(equal(r["h"], 1.0), equal(r["h"], r["b"])), "ni": not(or(equal(r["h"], 1.0), nil)),
					"w": and(not(below), not(less(9.0, r["a"]))), "l": or(equal(r["s"], "ab"), equal(r["s"], "äb"))}
			})
		}},
		{"case", asStream + "k, id, CASE WHEN a < 0 THEN s WHEN ok THEN 'ok' END AS c, CASE h WHEN 0 THEN a WHEN b THEN x ELSE 7 END AS d, " +
			"COALESCE(a, b, 0) AS o, NULLIF(h, b) AS n FROM e", "k", false, func(in batchInput) []fields {
			return project(in["e"], func(r fields) fields {
				return fields{"k": r["k"], "id": r["id"], "c": when(less(r["a"], 0.0), r["s"], when(r["ok"], "ok", nil)),
					"d": when(equal(r["h"], 0.0), r["a"], when(equal(r["h"], r["b"]), r["x"], 7.0)),
					"o": when(r["a"] != nil, r["a"], when(r["b"] != nil, r["b"], 0.0)), "n": when(equal(r["h"], r["b"]), nil, r["h"])}
			})
		}},
		{"arithmetic", asStream + "k, id, a + b * h - 1 AS p, a / b AS q, a % b AS r, -x * a AS m, a * 0.25 AS d, " +
			"k || '-' || CAST(id AS VARCHAR) AS c, ROWTIME AS at FROM e", "k", false, func(in batchInput) []fields {
			return project(in["e"], func(r fields) fields {
				return fields{"k": r["k"], "id": r["id"], "p": minus(plus(r["a"], times(r["b"], r["h"])), 1.0), "q": quotient(r["a"], r["b"]),
					"r": remainder(r["a"], r["b"]), "m": times(minus(0.0, r["x"]), r["a"]), "d": times(r["a"], 0.25),
					"c": concat(r["k"], fmt.Sprint("-", r["id"])), "at": r["at"]}
			})
		}},
		{"partition_by", asStream + "g, id, k FROM e WHERE ok PARTITION BY g", "g", false, func(in batchInput) []fields {
			return only(where(in["e"], isOK), "g", "id", "k")
		}},
		{"insert", "INSERT INTO result SELECT k, id, a + b AS wide FROM e WHERE ok", "k", false, func(in batchInput) []fields {
			return only(with(where(in["e"], isOK), "wide", func(r fields) any { return plus(r["a"], r["b"]) }), "k", "id", "wide")
		}},
		{"table_filter", asTable + "k, id, a FROM t WHERE a > 0", "k", false, func(in batchInput) []fields {
			return only(where(in.final("t"), positive("a")), "k", "id", "a")
		}},
	}
}

func groupConstructs() []construct {
	return []construct{
		{"group_by_key", asTable + "k, " + totals + " FROM e WHERE ok GROUP BY k", "k", false, func(in batchInput) []fields {
			return grouped(where(in["e"], isOK), totalsOf, "k")
		}},
		{"group_by_column", asTable + "g, " + totals + " FROM e GROUP BY g", "g", false, func(in batchInput) []fields {
			return grouped(in["e"], totalsOf, "g")
		}},
		{"group_by_several", asTable + "s, h, ok, " + totals + " FROM e GROUP BY s, h, ok", "", false, func(in batchInput) []fields {
			return grouped(in["e"], totalsOf, "s", "h", "ok")
		}},
		{"group_by_expression", asTable + "a % b AS m, " + totals + " FROM e GROUP BY A%B", "", false, func(in batchInput) []fields {
			return grouped(with(in["e"], "m", func(r fields) any { return remainder(r["a"], r["b"]) }), totalsOf, "m")
		}},
		{"over_aggregates", asTable + "h, max(a) - min(a * b) + h AS d FROM e GROUP BY h", "", false, func(in batchInput) []fields {
			return grouped(with(in["e"], "p", func(r fields) any { return times(r["a"], r["b"]) }), func(g []fields) fields {
				return fields{"d": plus(minus(most(present(g, "a")), least(present(g, "p"))), g[0]["h"])}
			}, "h")
		}},
		{"having", asTable + "g, count(*) AS n FROM e GROUP BY g HAVING sum(a) > 0", "g", false, func(in batchInput) []fields {
			return only(where(grouped(in["e"], totalsOf, "g"), positive("total")), "g", "n")
		}},
		{"every_change", asStream + "k, " + totals + " FROM e GROUP BY k HAVING sum(a) > 0", "k", false, func(in batchInput) (out []fields) {
			for i, last := range in["e"] {
				out = append(out, grouped(where(in["e"][:i+1], func(r fields) any { return r["k"] == last["k"] }), totalsOf, "k")...)
			}
			return where(out, positive("total"))
		}},
		{"group_table", asTable + "h, " + totals + ", count(b) AS nb, avg(x) AS m, collect_list(s) AS bag, " +
			"sum(b) FILTER (WHERE ok) AS f FROM t GROUP BY h", "", false, func(in batchInput) []fields {
			return grouped(in.final("t"), func(g []fields) fields {
				return fields{"n": count(g), "total": sum(present(g, "a")), "nb": count(present(g, "b")), "m": mean(present(g, "x")),
					"bag": present(g, "s"), "f": sum(present(where(g, isOK), "b"))}
			}, "h")
		}},
		{"group_table_emptied", asTable + "g, " + totals + " FROM t WHERE ok GROUP BY g", "g", false, func(in batchInput) []fields {
			return grouped(where(in.final("t"), isOK), totalsOf, "g")
		}},
	}
}

// aggregateConstructs group by the key, within which the order of offsets is that of the input.
func aggregateConstructs() (all []construct) {
	for _, a := range []struct {
		call, column, as string
		of               func([]any) any
	}{
		{"count(*)", "id", "v", count[any]}, {"count(s)", "s", "v", count[any]}, {"sum(b)", "b", "v", sum}, {"sum(x)", "x", "v", sum},
		{"avg(a)", "a", "v", mean}, {"min(x)", "x", "v", least}, {"max(a)", "a", "v", most}, {"stddev_samp(x)", "x", "v", deviation},
		{"count_distinct(s)", "s", "v", func(v []any) any { return count(distinct(v)) }},
		{"count(DISTINCT b)", "b", "v", func(v []any) any { return count(distinct(v)) }},
		{"earliest_by_offset(a)", "a", "v", func(v []any) any { return fold(v, func(a, _ any) any { return a }) }},
		{"latest_by_offset(s)", "s", "v", func(v []any) any { return fold(v, func(_, b any) any { return b }) }},
		{"collect_list(a)", "a", "v", func(v []any) any { return v }},
		{"collect_set(s)", "s", "bag", func(v []any) any { return distinct(v) }},
		{"topk(a, 3)", "a", "v", func(v []any) any { return top(v, 3) }},
		{"histogram(s)", "s", "v", func(v []any) any { return histogram(v) }},
	} {
		all = append(all, construct{
			name:      strings.NewReplacer("(", "_", ")", "", "*", "rows", ", ", "_", " ", "_").Replace(a.call),
			statement: fmt.Sprintf(asTable+"k, %s AS %s, %[1]s FILTER (WHERE ok AND h = 1) AS %[2]s2 FROM e GROUP BY k", a.call, a.as),
			key:       "k",
			want: func(in batchInput) []fields {
				return grouped(in["e"], func(g []fields) fields {
					kept := where(g, func(r fields) any { return and(r["ok"], equal(r["h"], 1.0)) })
					return fields{a.as: a.of(present(g, a.column)), a.as + "2": a.of(present(kept, a.column))}
				}, "k")
			},
		})
	}
	return all
}

func windowConstructs() []construct {
	const (
		from     = ", WINDOWSTART AS ws, WINDOWEND AS we, " + totals + " FROM e WINDOW "
		tumbling = from + "TUMBLING (SIZE 30 SECONDS, GRACE PERIOD 1 MINUTE) "
		hopping  = from + "HOPPING (SIZE 25 SECONDS, ADVANCE BY 10 SECONDS, GRACE PERIOD 1 MINUTE) "
	)
	windows := func(sizeMs, advanceMs float64, by ...string) func(batchInput) []fields {
		return func(in batchInput) []fields {
			return grouped(windowed(in["e"], sizeMs, advanceMs), totalsOf, slices.Concat(by, []string{"ws", "we"})...)
		}
	}
	having := func(in batchInput) []fields { return where(windows(30_000, 30_000, "g")(in), positive("total")) }
	return []construct{
		{"tumbling", asTable + "k" + tumbling + "GROUP BY k", "", false, windows(30_000, 30_000, "k")},
		{"tumbling_several", asTable + "h, ok" + from + "(SIZE 1 MINUTE) GROUP BY h, ok", "", false, windows(60_000, 60_000, "h", "ok")},
		{"tumbling_having", asTable + "g" + tumbling + "GROUP BY g HAVING sum(a) > 0", "", false, having},
		{"hopping", asTable + "g" + hopping + "GROUP BY g", "", false, windows(25_000, 10_000, "g")},
		{"final_tumbling", asTable + "k" + tumbling + "GROUP BY k EMIT FINAL", "", true, windows(30_000, 30_000, "k")},
		{"final_hopping", asStream + "g" + hopping + "GROUP BY g EMIT FINAL", "g", true, windows(25_000, 10_000, "g")},
		{"final_having", asStream + "g" + tumbling + "GROUP BY g HAVING sum(a) > 0 EMIT FINAL", "g", true, having},
	}
}

const joinWindow = " WITHIN 10 SECONDS GRACE PERIOD 1 MINUTE "

func joinConstructs() (all []construct) {
	for _, kind := range []string{"INNER", "LEFT"} {
		for _, c := range []string{"k", "g"} { // as it is keyed, and repartitioned
			all = append(all, construct{
				"stream_stream_" + kind + "_" + c,
				fmt.Sprintf(asStream+"e.%s, e.id, f.id AS fid, f.a AS fa FROM e %s JOIN f"+joinWindow+"ON e.%[1]s = f.%[1]s", c, kind),
				c, kind == "LEFT", func(in batchInput) []fields {
					return only(joined(kind, in["e"], in["f"], "f", within(10_000, c)), c, "id", "fid", "fa")
				},
			}, construct{
				"stream_table_" + kind + "_" + c,
				fmt.Sprintf(asStream+"e.%s, e.id, t.id AS tid, t.k AS tk FROM e %s JOIN t ON t.k = e.%[1]s", c, kind),
				c, false, func(in batchInput) []fields {
					return only(lookedUp(kind, in["e"], c, in["t"], "t"), c, "id", "tid", "tk")
				},
			})
		}
	}
	for _, kind := range []string{"INNER", "LEFT", "FULL"} {
		all = append(all, construct{
			"table_table_" + kind, asTable + "t.k, t.id, u.k AS uk, u.id AS uid FROM t " + kind + " JOIN u ON t.k = u.k",
			"", false, func(in batchInput) []fields {
				return only(joined(kind, in.final("t"), in.final("u"), "u", on("k", "k")), "k", "id", "uk", "uid")
			},
		})
	}
	return all
}

// chainConstructs have an operator after a join.
func chainConstructs() []construct {
	return []construct{
		{"left_join_where", asStream + "e.k, e.id FROM e LEFT JOIN t ON e.k = t.k WHERE t.a IS NULL", "k", false, func(in batchInput) []fields {
			return only(where(lookedUp("LEFT", in["e"], "k", in["t"], "t"), func(r fields) any { return r["ta"] == nil }), "k", "id")
		}},
		{"stream_table_table", asStream + "t.g AS tg, e.id, t.id AS tid, u.id AS uid FROM e JOIN t ON e.g = t.k LEFT JOIN u ON t.g = u.k",
			"tg", false, func(in batchInput) []fields {
				return only(lookedUp("LEFT", lookedUp("INNER", in["e"], "g", in["t"], "t"), "tg", in["u"], "u"), "tg", "id", "tid", "uid")
			}},
		{"stream_stream_table", asStream + "e.k, e.id, f.id AS fid, t.id AS tid FROM e JOIN f" + joinWindow + "ON e.k = f.k JOIN t ON e.k = t.k",
			"k", false, func(in batchInput) []fields {
				// A pair meets the table when the later of the two is sent.
				pairs := with(joined("INNER", in["e"], in["f"], "f", within(10_000, "k")), "round", func(r fields) any {
					return most([]any{r["round"], r["fround"]})
				})
				return only(lookedUp("INNER", pairs, "k", in["t"], "t"), "k", "id", "fid", "tid")
			}},
		{"three_tables", asTable + "t.k, t.id, u.id AS uid, v.id AS vid FROM t LEFT JOIN u ON t.k = u.k JOIN v ON t.k = v.k",
			"k", false, func(in batchInput) []fields {
				two := joined("LEFT", in.final("t"), in.final("u"), "u", on("k", "k"))
				return only(joined("INNER", two, in.final("v"), "v", on("k", "k")), "k", "id", "uid", "vid")
			}},
		{"stream_table_group", asTable + "t.g AS tg, count(*) AS n, sum(e.a) AS total FROM e JOIN t ON e.k = t.k GROUP BY t.g",
			"tg", false, func(in batchInput) []fields {
				return grouped(lookedUp("INNER", in["e"], "k", in["t"], "t"), totalsOf, "tg")
			}},
		{"stream_stream_group", asTable + "f.g AS fg, count(*) AS n, sum(e.a) AS total FROM e JOIN f" + joinWindow + "ON e.k = f.k GROUP BY f.g",
			"fg", false, func(in batchInput) []fields {
				return grouped(joined("INNER", in["e"], in["f"], "f", within(10_000, "k")), totalsOf, "fg")
			}},
		{"table_table_group", asTable + "u.h AS uh, count(*) AS n, sum(t.a) AS total FROM t JOIN u ON t.k = u.k GROUP BY u.h",
			"", false, func(in batchInput) []fields {
				return grouped(joined("INNER", in.final("t"), in.final("u"), "u", on("k", "k")), totalsOf, "uh")
			}},
	}
}
