package ksql_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

// Goal: a script is split as the engine reads it, and what deletes or has secrets is flagged. Method: statements with
// semicolons in literals and comments, after non-ASCII text.
func TestParseScript(t *testing.T) {
	const postgres, set = "SET dialect = 'postgres'; ", "SET dialect = 'postgres' |"
	s := script(t, time.Minute)
	for text, want := range map[string]string{
		"SELECT '😀;'; /* ; */ DROP TABLE t; PAUSE q; TERMINATE q":      "SELECT '😀;' q|DROP TABLE t d|PAUSE q |TERMINATE q d",
		"SET dialect = 'postgres'; SELECT $$; DROP TABLE t$$":          "SET dialect = 'postgres' |SELECT $$; DROP TABLE t$$ q",
		"CREATE OR REPLACE VIEW v AS SELECT 1; DROP VIEW v":            "CREATE OR REPLACE VIEW v AS SELECT 1 d|DROP VIEW v d",
		"CREATE SINK CONNECTOR c WITH ('a' = 'b'); DROP CONNECTOR c":   "CREATE SINK CONNECTOR c WITH ('a' = 'b') s|DROP CONNECTOR c d",
		"SELECT 'é';\nSELECT 'é' FROM )":                               "2:17 )",
		"UPDATE t SET n = 1; DELETE FROM t; TRUNCATE t":                "UPDATE t SET n = 1 d|DELETE FROM t d|TRUNCATE t d",
		postgres + "DROP VIEW a, b; DROP SCHEMA s; CREATE SCHEMA s":    set + "DROP VIEW a, b d|DROP SCHEMA s d|CREATE SCHEMA s ",
		postgres + "ALTER TABLE t RENAME TO u":                         set + "ALTER TABLE t RENAME TO u d",
		postgres + "ALTER TABLE t OWNER TO u":                          set + "ALTER TABLE t OWNER TO u ",
		"INSERT INTO t VALUES (1) ON CONFLICT (k) DO UPDATE SET n = 1": "INSERT INTO t VALUES (1) ON CONFLICT (k) DO UPDATE SET n = 1 d",
		"-- nothing": "",
	} {
		body, err := json.Marshal(map[string]string{"sql": text})
		s.check(err)
		var parsed struct {
			Statements []struct {
				Start, End                 int
				Query, Destructive, Secret bool
			}
			Errors []struct{ Offset, Line, Column int }
		}
		response := s.open("POST /api/v1/sql/parse", bytes.NewReader(body))
		s.check(json.NewDecoder(response.Body).Decode(&parsed))
		s.check(response.Body.Close())
		var got []string
		for _, st := range parsed.Statements {
			flag := func(set bool, letter string) string { return map[bool]string{true: letter}[set] }
			got = append(got, text[st.Start:st.End]+" "+flag(st.Query, "q")+flag(st.Destructive, "d")+flag(st.Secret, "s"))
		}
		for _, e := range parsed.Errors {
			got = append(got, fmt.Sprintf("%d:%d %s", e.Line, e.Column, text[e.Offset:]))
		}
		if strings.Join(got, "|") != want {
			t.Errorf("%s\n got %q\nwant %s", text, got, want)
		}
	}
}
