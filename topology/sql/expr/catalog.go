package expr

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Description describes a function, for SHOW FUNCTIONS and DESCRIBE FUNCTION.
type Description struct {
	Name        string
	Aggregate   bool
	Signatures  []string
	Description string
}

// List describes the built-in functions, under each of their names, and the valid functions in own. The result is sorted by name.
func List(own []Function) []Description {
	all := slices.Concat(functions, aggregates, added())
	for i := range own {
		if own[i].err == nil && own[i].name != "" && own[i].typed == nil {
			all = append(all, own[i].builtin())
		}
	}
	var list []Description
	for _, f := range all {
		for name := range strings.FieldsSeq(f.names) {
			if hidden := addedNamed[name] == f && (Scope{Functions: own}).own(syntax.Name{Text: name}) >= 0; !hidden {
				list = append(list, Description{name, f.isAggregate(), f.signatures(name), f.about})
			}
		}
	}
	slices.SortFunc(list, func(a, b Description) int { return strings.Compare(strings.ToUpper(a.Name), strings.ToUpper(b.Name)) })
	return list
}

func (f *builtin) signatures(name string) (all []string) {
	for form := range strings.SplitSeq(f.forms, "; ") {
		all = append(all, name+form)
	}
	return all
}

// builtinNamed returns a function of release 0.2.0, or nil. Only those names are reserved.
func builtinNamed(name string) *builtin { return builtins[strings.ToUpper(name)] }

var builtins = func() map[string]*builtin {
	named := map[string]*builtin{}
	for _, f := range slices.Concat(functions, aggregates) {
		for name := range strings.FieldsSeq(f.names) {
			named[name] = f
		}
	}
	return named
}()

var aggregates = []*builtin{
	{names: "COUNT", forms: "(*) → BIGINT; ([DISTINCT] x) → BIGINT",
		about: "The number of rows, or of values that are not NULL.",
		takes: []*class{anything}, optional: 1, aggregate: counting},
	{names: "COUNT_DISTINCT", forms: "(x) → BIGINT",
		about: "The number of distinct values: exact up to 1,024, then estimated.",
		takes: []*class{anything}, aggregate: countDistinct},
	{names: "SUM", forms: "(number) → BIGINT, DECIMAL or DOUBLE",
		about: "The sum.",
		takes: []*class{numbers}, aggregate: summing(false)},
	{names: "AVG", forms: "(number) → DOUBLE or DECIMAL",
		about: "The mean.",
		takes: []*class{numbers}, aggregate: summing(true)},
	{names: "MIN", forms: "(x) → as x",
		about: "The minimum.",
		takes: []*class{scalars}, aggregate: keeping(-1)},
	{names: "MAX", forms: "(x) → as x",
		about: "The maximum.",
		takes: []*class{scalars}, aggregate: keeping(1)},
	{names: "STDDEV_SAMP", forms: "(number) → DOUBLE",
		about: "The sample standard deviation; NULL for fewer than two values.",
		takes: []*class{numbers}, aggregate: deviation},
	{names: "LATEST_BY_OFFSET", forms: "(x [, ignore_nulls]) → as x; (x, n [, ignore_nulls]) → ARRAY",
		about: "The last value, or the last n, oldest first: by offset within a partition, by time between partitions.",
		takes: []*class{anything, anything, anything}, optional: 2, aggregate: byOffset(true)},
	{names: "EARLIEST_BY_OFFSET", forms: "(x [, ignore_nulls]) → as x; (x, n [, ignore_nulls]) → ARRAY",
		about: "The first value, or the first n, in the same order.",
		takes: []*class{anything, anything, anything}, optional: 2, aggregate: byOffset(false)},
	{names: "COLLECT_LIST", forms: "(x) → ARRAY",
		about: "The values in arrival order.",
		takes: []*class{anything}, aggregate: collectList},
	{names: "COLLECT_SET", forms: "(x) → ARRAY",
		about: "The distinct values in arrival order.",
		takes: []*class{anything}, aggregate: collectSet},
	{names: "TOPK", forms: "(x, k) → ARRAY",
		about: "The k largest values, in descending order.",
		takes: []*class{scalars, wholes}, aggregate: topK},
	{names: "HISTOGRAM", forms: "(x) → MAP<VARCHAR, BIGINT>",
		about: "The count of each value, keyed by its text.",
		takes: []*class{scalars}, aggregate: histogram},
}

var functions = []*builtin{
	{names: "COALESCE", forms: "(x, …) → as x",
		about: "The first argument that is not NULL.",
		takes: []*class{anything}, repeats: true, scalar: coalesce},
	{names: "IFNULL", forms: "(x [, otherwise]) → as x",
		about: "x, or otherwise if x is NULL.",
		takes: []*class{anything, anything}, optional: 1, scalar: coalesce},
	{names: "NULLIF", forms: "(x, y) → as x",
		about: "NULL if x equals y, or else x.",
		takes: []*class{anything, anything}, scalar: nullIf},
	{names: "GREATEST", forms: "(x, …) → as x",
		about: "The greatest argument that is not NULL.",
		takes: []*class{scalars}, repeats: true, scalar: extreme(1)},
	{names: "LEAST", forms: "(x, …) → as x",
		about: "The least argument that is not NULL.",
		takes: []*class{scalars}, repeats: true, scalar: extreme(-1)},
	{names: "ABS", forms: "(number) → as number",
		about: "The absolute value.",
		takes: []*class{numbers}, scalar: abs},
	{names: "ROUND", forms: "(number [, places]) → number",
		about: "Rounds half up. Without places a DOUBLE becomes a BIGINT.",
		takes: []*class{numbers, wholes}, optional: 1, scalar: round},
	{names: "FLOOR", forms: "(number) → as number",
		about: "Rounds down to an integer.",
		takes: []*class{numbers}, scalar: toWhole(false)},
	{names: "CEIL CEILING", forms: "(number) → as number",
		about: "Rounds up to an integer.",
		takes: []*class{numbers}, scalar: toWhole(true)},
	{names: "UPPER UCASE", forms: "(text) → VARCHAR",
		about: "The text in upper case.",
		takes: []*class{texts}, scalar: ofText(strings.ToUpper)},
	{names: "LOWER LCASE", forms: "(text) → VARCHAR",
		about: "The text in lower case.",
		takes: []*class{texts}, scalar: ofText(strings.ToLower)},
	{names: "TRIM", forms: "(text) → VARCHAR",
		about: "The text without leading and trailing white space.",
		takes: []*class{texts}, scalar: ofText(strings.TrimSpace)},
	{names: "LEN LENGTH", forms: "(text) → INT",
		about: "The length of a text in characters, or of BYTES in bytes.",
		takes: []*class{sizables}, scalar: length},
	{names: "CONCAT", forms: "(x, …) → VARCHAR",
		about: "The arguments that are not NULL, joined as text; BYTES if all are BYTES.",
		takes: []*class{anything}, repeats: true, scalar: func(c *call) Compiled { return c.concat(c.e, c.args...) }},
	{names: "SUBSTRING SUBSTR", forms: "(text, from [, length]) → as text",
		about: "A part of a text or of BYTES. 1 is the first character, -1 the last.",
		takes: []*class{sizables, wholes, wholes}, optional: 1, scalar: substring},
	{names: "REPLACE", forms: "(text, old, new) → VARCHAR",
		about: "Replaces each occurrence of old with new.",
		takes: []*class{texts, texts, texts}, scalar: replace},
	{names: "SPLIT", forms: "(text, delimiter) → ARRAY<VARCHAR>",
		about: "The parts between delimiters; the characters if the delimiter is empty.",
		takes: []*class{texts, texts}, scalar: split},
	{names: "INSTR", forms: "(text, part [, from [, occurrence]]) → INT",
		about: "The position of part, from 1; 0 if it is absent. A negative from searches backwards.",
		takes: []*class{texts, texts, wholes, wholes}, optional: 2, scalar: instr},
	{names: "LPAD", forms: "(text, length [, padding]) → VARCHAR",
		about: "The text padded on the left, or truncated, to length characters.",
		takes: []*class{texts, wholes, texts}, optional: 1, scalar: pad(true)},
	{names: "RPAD", forms: "(text, length [, padding]) → VARCHAR",
		about: "The text padded on the right, or truncated, to length characters.",
		takes: []*class{texts, wholes, texts}, optional: 1, scalar: pad(false)},
	{names: "REGEXP_EXTRACT", forms: "(pattern, text [, group]) → VARCHAR",
		about: "The first match or a group of it, or NULL.",
		takes: []*class{texts, texts, wholes}, optional: 1, scalar: regexpExtract},
	{names: "REGEXP_REPLACE", forms: "(text, pattern, new) → VARCHAR",
		about: "Replaces each match with new. $1 and ${name} in new are groups.",
		takes: []*class{texts, texts, texts}, scalar: regexpReplace},
	{names: "MASK", forms: "(text [, upper, lower, digit, other]) → VARCHAR",
		about: "Masks upper case as X, lower case as x, digits as n and the rest as -, or as given. NULL leaves a class unmasked.",
		takes: []*class{texts, texts, texts, texts, texts}, optional: 4, scalar: maskAll},
	{names: "MASK_LEFT", forms: "(text, n [, upper, lower, digit, other]) → VARCHAR",
		about: "MASK of the first n characters.",
		takes: []*class{texts, wholes, texts, texts, texts, texts}, optional: 4, scalar: maskPart(false, false)},
	{names: "MASK_RIGHT", forms: "(text, n [, upper, lower, digit, other]) → VARCHAR",
		about: "MASK of the last n characters.",
		takes: []*class{texts, wholes, texts, texts, texts, texts}, optional: 4, scalar: maskPart(true, false)},
	{names: "MASK_KEEP_LEFT", forms: "(text, n [, upper, lower, digit, other]) → VARCHAR",
		about: "MASK of all but the first n characters.",
		takes: []*class{texts, wholes, texts, texts, texts, texts}, optional: 4, scalar: maskPart(false, true)},
	{names: "MASK_KEEP_RIGHT", forms: "(text, n [, upper, lower, digit, other]) → VARCHAR",
		about: "MASK of all but the last n characters.",
		takes: []*class{texts, wholes, texts, texts, texts, texts}, optional: 4, scalar: maskPart(true, true)},
	{names: "EXTRACTJSONFIELD", forms: "(json, path) → VARCHAR",
		about: "The value at a path such as $.a.b[0]: a string without quotes, others as JSON, or NULL.",
		takes: []*class{texts, texts}, scalar: extractJSON},
	{names: "URL_EXTRACT_HOST", forms: "(url) → VARCHAR",
		about: "The host of a URL, or NULL if it has none.",
		takes: []*class{texts}, scalar: urlHost},
	{names: "FORMAT_TIMESTAMP", forms: "(time, pattern [, zone]) → VARCHAR",
		about: "The time as text, in UTC or the zone.",
		takes: []*class{instants, texts, texts}, optional: 1, scalar: formatTimestamp},
	{names: "PARSE_TIMESTAMP", forms: "(text, pattern [, zone]) → TIMESTAMP",
		about: "Parses a text as a time, in its own zone, the given one, or UTC.",
		takes: []*class{texts, texts, texts}, optional: 1, scalar: parseTimestamp},
	{names: "FROM_UNIXTIME", forms: "(milliseconds) → TIMESTAMP",
		about: "The time for milliseconds since the Unix epoch.",
		takes: []*class{instants}, scalar: fromUnixTime},
	{names: "UNIX_TIMESTAMP", forms: "([time]) → BIGINT",
		about: "The time, or the node's current time, in milliseconds since the Unix epoch.",
		takes: []*class{instants}, optional: 1, scalar: unixTimestamp},
	{names: "DATE_TRUNC", forms: "(unit, time) → TIMESTAMP or DATE",
		about: "Truncates the time to the unit, in UTC. Weeks begin on Monday.",
		takes: []*class{units, instants}, scalar: dateTrunc},
	{names: "DATEADD TIMESTAMPADD", forms: "(unit, n, time) → TIMESTAMP or DATE",
		about: "The time n units later. A day that the month lacks becomes its last.",
		takes: []*class{units, wholes, instants}, scalar: dateAdd},
}
