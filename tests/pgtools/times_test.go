//go:build integration

package pgtools

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: the text of a time is read as in PostgreSQL, or with a warning. Method: cast each as a constant and as a computed text on both
// servers. A text without a warning must give PostgreSQL's value, and one with a warning must not.
func TestPsqlWarnsOfOtherTimes(t *testing.T) {
	database := servers.Postgres(t)
	node, postgres := startNode(t, database), serverOf(database)
	ask := func(s server, value string) string {
		psql := exec.CommandContext(t.Context(), servers.PostgresProgram(t, "psql"), "-XAtq", "-d", string(s), "-c", "SET TimeZone = 'UTC'",
			"-c", "SELECT "+value)
		out, _ := psql.CombinedOutput() // PostgreSQL rejects some of the texts
		return string(out)
	}
	for kind, texts := range map[string][]string{
		"date": {
			"01.03.2024", "03.03.2024", "2024-03-01", "Jul 1 2024 01:00 +02", "13/01/2024", "13-01-2024", "13.1-2024", "31.01.2024", "13 1 2024",
			"Sat, 13/01/2024", "01/13/2024", "1-13-2024", "5/5/2024", "13 Jan 2024", "1.Feb.2024", "2024.01.02", "2024/1/2", "20240102",
		},
		"date[]": {"{2024-01-02,13/01/2024}", "{01/13/2024}"},
		"timestamptz": {
			"13/01/2024 10:00", "01/13/2024 10:00",
			"01.03.2024 10:00", "2024-07-01 10:00 GMT+0200", "2024-07-01 10:00 UTC-0100", "2024-07-01 10:00 GMT+0000", "2024-07-01 10:00 GMT+2",
			"2024-07-01 10:00 GMT+02:00", "2024-07-01 10:00 +0200", "Jul 1 2024 10:00 GMT+2", "2024/07/01 10:00 GMT+02:00", "Jul 1 2024 10:00 +02",
			"20240701T100000+02", "1-Jul-2024 10:00", "2024/07/01+02",
		},
		"timestamp": {
			"2024-07-01 10:00+02", "2024-07-01 10:00 GMT+2", "Jul 1 2024 10:00 +02", "2024-07-01 10:00 PM -03", "20240701T100000+02",
			"Jul 1 2024 10:00 +00", "1-Jul-2024 10:00", "2024/07/01+02", "2024-07-01+02", "1-Jul-2024+02:30", "2024/07/01+00",
		},
		"time":          {"10:00+02", "10:00 PM +02"},
		"timestamptz[]": {`{2024-07-01, "2024-07-01 10:00 GMT+0200"}`, `{"2024-07-01 10:00 GMT+2"}`, `{"Jul 1, 2024 10:00 GMT+2"}`},
	} {
		for _, text := range texts {
			want := ask(postgres, "'"+text+"'::"+kind)
			for _, value := range []string{"'" + text + "'::" + kind, "s::" + kind + " FROM (VALUES ('" + text + "'), (NULL)) v (s) LIMIT 1"} {
				got := ask(node, value)
				warned := strings.Contains(got, "WARNING")
				if same := strings.Contains(got, want); same == warned || strings.Contains(got, "ERROR") {
					t.Errorf("%s gives\n%sand PostgreSQL\n%s", value, got, want)
				}
			}
		}
	}
	const ofJavaScript = "'Mon Jul 01 2024 10:00:00 GMT+0200 (CEST)'::timestamptz"
	if got := ask(node, ofJavaScript); got != "2024-07-01 08:00:00+00\n" {
		t.Error(got)
	}
}
