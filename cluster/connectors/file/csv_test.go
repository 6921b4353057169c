package file

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// settings are those of a source of the CSV file "in" that does not wait for line ends, and more, written as key=value with spaces between.
func settings(more string) connect.Config {
	c := connect.Config{"file": "in", "topic": "t", "format": "csv", "last.line.after.ms": "0"}
	for setting := range strings.FieldsSeq(more) {
		key, value, _ := strings.Cut(setting, "=")
		c[key] = value
	}
	return c
}

// objects are the records of rows whose cells are separated by bars, below a row of names.
func objects(names string, rows ...string) (all []string) {
	for _, row := range rows {
		var fields []string
		for i, cell := range strings.Split(row, "|") {
			value, _ := json.Marshal(cell)
			if cell == "" {
				value = []byte("null")
			}
			fields = append(fields, fmt.Sprintf("%q:%s", strings.Split(names, "|")[i], value))
		}
		all = append(all, "{"+strings.Join(fields, ",")+"}")
	}
	return all
}

type fileCase struct {
	settings, text string
	want           []string
}

func readCases(t *testing.T, cases map[string]fileCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) { newFolder(t, Source(), settings(c.settings)).readsAs(c.text, c.want...) })
	}
}

// Goal: a row of data does not become the header, and the settings that the dead letter names read the file. Method: a table.
func TestHeaderInDoubt(t *testing.T) {
	const streets, named = "street\n7 Elm Way, Hull\n21 Oak Row, Bath\n", "pet,town\na,Rex,Kiel\nb,Tom,Linz\n"
	columns, row := []string{"bad: csv.columns"}, []string{"bad: csv.header.row"}
	readCases(t, map[string]fileCase{
		"one column":          {"", streets, []string{"bad: csv.delimiter=none"}},
		"one column, set":     {"csv.delimiter=none", streets, objects("street", "7 Elm Way, Hull", "21 Oak Row, Bath")},
		"one column of words": {"", "name\nRoe, Ann\nPoe, Ben\n", row},
		"one column of lists": {"", "tags\nred,blue\ngreen,pink\n", row},
		"row names":           {"", named, columns},
		"row names, set":      {"csv.header.row=1 csv.columns=n,pet,town", named, objects("n|pet|town", "a|Rex|Kiel", "b|Tom|Linz")},
		"row names, a gap":    {"", "pet,age\na,Rex,NA\nb,Tom,3\n", row},
		"no header":           {"", "7,Rex,1.50\n8,Tom,2.00\n", columns},
		"no header, set":      {"csv.columns=n,pet", "7,Rex\n8,Tom\n", objects("n|pet", "7|Rex", "8|Tom")},
		"no header, one row":  {"", "7,Rex\n", columns},
		"decimal commas":      {"", "Rex;1,50\nTom;2\n", columns},
		"dates":               {"", "Rex,3 May 2020\nTom,12 Jun 2021\n", columns},
		"addresses":           {"", "Rex,rex@example.com\nTom,tom@example.org\n", columns},
		"codes":               {"", "K-9,Rex\nK-10,Tom\n", columns},
		"a word again":        {"", "Rex,dog\nTom,cat\nPip,dog\n", columns},
		"years of birth":      {"", "Rex,2019,2020\nTom,2011,2015\n", columns},
		"broken header":       {"", "\"pet\" name,town\nRex,Kiel\nTom,Linz\n", []string{"bad: quote"}},
		"header never ends":   {"", "\"pet,town\nRex,Kiel\n", []string{"warning: no header yet"}},
		"comment as wide":     {"", "# made today, by hand\nn,pet\n7,Rex\n", []string{"bad: csv.comment"}},
		"numbers, set":        {"csv.header.row=1", "0,1\n7,8\n", objects("0|1", "7|8")},

		"years":             {"", "town,2020,2021\nKiel,4,5\n", objects("town|2020|2021", "Kiel|4|5")},
		"months":            {"", "town,2020-01\nKiel,4\n", objects("town|2020-01", "Kiel|4")},
		"numbered names":    {"", "q1,q2\nyes,4\n", objects("q1|q2", "yes|4")},
		"unnamed column":    {"", "pet,,town\nRex,x,Kiel\nTom,y,Linz\n", objects("pet|column_2|town", "Rex|x|Kiel", "Tom|y|Linz")},
		"title, empty row":  {"", "Pets\n\npet,town\nRex,Kiel\n", objects("pet|town", "Rex|Kiel")},
		"title and numbers": {"", "Pets\npet,age\nRex,4\n", objects("pet|age", "Rex|4")},
		"only a header":     {"", "pet,age\n\n", nil},
	})
}

// Goal: quotes, escapes and comments are as the settings say, and a tab-separated file has quotes only if it shows so. Method: a table.
func TestDialects(t *testing.T) {
	far := strings.Repeat("1\t"+strings.Repeat("x", 9000)+"\n", 8) // more than the layout is told from
	farRows := strings.Split(strings.ReplaceAll(strings.TrimSpace(far), "\t", "|"), "\n")
	readCases(t, map[string]fileCase{
		"tabs, bare quotes":  {"", "n\ts\n1\t\"Big\" Sur\n2\t\"Us\"\n3\tz\n", objects("n|s", `1|"Big" Sur`, `2|"Us"`, "3|z")},
		"tabs, open quote":   {"", "n\ts\n1\t\"Tis\n2\t12\"\n", objects("n|s", `1|"Tis`, `2|12"`)},
		"tabs, two cells":    {"", "n\ts\n\"Tis\t12\"\n", objects("n|s", `"Tis|12"`)},
		"tabs, spreadsheet":  {"", "n\ts\n1\t\"a\nb\"\n2\t\"\"\"c\"\"\"\n3\t\"d\te\"\n", objects("n|s", "1|a\nb", `2|"c"`, "3|d\te")},
		"tabs, all quoted":   {"", "\"n\"\t\"s\"\n1\t\"a\"b\"\n2\t\"c\"\n", append([]string{"bad: quote"}, objects("n|s", "2|c")...)},
		"tabs, late quotes":  {"", "n\ts\n" + far + "2\t\"Big\" Sur\n", objects("n|s", append(farRows, `2|"Big" Sur`)...)},
		"tabs, quote is set": {`csv.quote="`, "n\ts\n1\tz\n2\t\"Big\" Sur\n", append(objects("n|s", "1|z"), "bad: quote")},
		"no quote":           {"csv.quote=none", "n,s\n1,\"a\n2,\"b\"\n", objects("n|s", `1|"a`, `2|"b"`)},
		"apostrophe":         {"csv.quote='", "n,s\n1,'a,''b''c'\n2,\"c\n", objects("n|s", "1|a,'b'c", `2|"c`)},
		"escape": {
			`csv.escape=\`, "n,s\n" + `1,"a\"b\\"` + "\n" + `2,c\,d\` + "\ne\n" + `3,C:\tmp` + "\n",
			objects("n|s", `1|a"b\`, "2|c,d\ne", `3|C:\tmp`),
		},
		"escape is not set":  {"", "n,s\n1,z\n" + `2,"a\"b"` + "\n", append(objects("n|s", "1|z"), "bad: csv.escape")},
		"comments":           {"csv.comment=//", "// a, \"b\nn,s\n//,\"\n1,\"a\n//b\"\n2,//\n// end", objects("n|s", "1|a\n//b", "2|//")},
		"comment is not set": {"", "n,s\n1,z\n# end\n", append(objects("n|s", "1|z"), "bad: csv.comment")},

		"JSON, hanging":       {"format=json", "{ \"n\":1,\n \"s\":2 }\n{ \"n\":3,\n \"s\":4 }\n", []string{`{"n":1,"s":2}`, `{"n":3,"s":4}`}},
		"JSON, hanging later": {"format=json", "{\"n\":1}\n{\"n\":\n 2}", []string{`{"n":1}`, `{"n":2}`}},
		"JSON, a line is cut": {"format=json", "{\"n\":\n{\"n\":2}\n", []string{"bad: before byte", `{"n":2}`}},
	})
}

// Goal: signs that cannot be told apart are rejected. Method: a table.
func TestDialectSettings(t *testing.T) {
	for more, key := range map[string]string{
		"csv.quote=ab": "csv.quote", "csv.quote=; csv.delimiter=;": "csv.delimiter", "csv.escape=; csv.delimiter=;": "csv.escape",
		`csv.comment="`: "csv.comment", `csv.delimiter=" csv.quote=none`: "", `csv.escape="`: "",
	} {
		connecttest.Blames(t, Source(), settings(more), key)
	}
}

// Goal: any cells come back as they were written, in every dialect. Method: seeded tables, and a writer of the test's.
func TestCellsComeBack(t *testing.T) {
	parts := []string{`"`, "'", `\`, ",", ";", "\t", "\n", "#", "é", "a"}
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 3))
		quote, delimiter, escape := parts[random.IntN(2)], parts[3+random.IntN(3)], random.IntN(3)
		more := "csv.header.row=1 csv.comment=# csv.quote=" + quote
		write := func(s string) string { return quote + strings.ReplaceAll(s, quote, quote+quote) + quote }
		if escape > 0 {
			more += ` csv.escape=\`
			write = func(s string) string {
				return quote + strings.NewReplacer(quote, `\`+quote, `\`, `\\`).Replace(s) + quote
			}
		}
		if escape == 2 {
			write = strings.NewReplacer(quote, `\`+quote, `\`, `\\`, delimiter, `\`+delimiter, "\n", "\\\n", "#", `\#`).Replace
		}
		text, rows := "x"+delimiter+"y\n", []string(nil)
		for range 4 {
			cells := [2]string{}
			for range 8 {
				cells[random.IntN(2)] += parts[random.IntN(len(parts))]
			}
			cells[1] += "z"
			text, rows = text+write(cells[0])+delimiter+write(cells[1])+"\n# '\"\n", append(rows, cells[0]+"|"+cells[1])
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f := newFolder(t, Source(), settings(more+" csv.delimiter="+strings.Replace(delimiter, "\t", "tab", 1)))
			f.readsAs(text, objects("x|y", rows...)...)
		})
	}
}

// Goal: no row is dropped without a count. Method: rows that equal the header, in one column and in two, and a row of empty cells.
func TestSkippedRowsAreCounted(t *testing.T) {
	readCases(t, map[string]fileCase{"one column": {"", "word\nword\nother\n", objects("word", "word", "other")}})
	f := newFolder(t, Source(), settings("csv.header.row=1"))
	f.add("in", "n,s\n1,a\nn,s\n,\n,\n2,b\n")
	s := f.open(nil)
	defer func() { f.must(s.Close()) }()
	f.readAll(s, map[string]connect.Position{})
	if got := s.Figures(); got["skipped_header_rows"] != 1 || got["skipped_empty_rows"] != 2 {
		t.Errorf("the figures are %v", got)
	}
}
