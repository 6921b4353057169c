package pgtext

import (
	"math/rand/v2"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: the parsers of the usual forms agree with the general ones. Method: seeded changes of up to two bytes in usual texts.
func TestUsualFormsAgree(t *testing.T) {
	const alphabet = "0000123456789-+.: TZ"
	random := rand.New(rand.NewPCG(3, 4))
	usual := []string{"2024-02-29", "23:59:59.999999", "2024-01-31 10:15:00.25+01", "0001-01-01T00:00:00-03:30", "-0.010", "100", "0.00"}
	var times, numbers int
	for range 30_000 {
		s := usual[random.IntN(len(usual))]
		for range random.IntN(3) {
			at := random.IntN(len(s) + 1)
			s = s[:at] + alphabet[random.IntN(len(alphabet)):][:random.IntN(2)] + s[min(at+random.IntN(2), len(s)):]
		}
		for _, kind := range []row.Kind{row.Date, row.Time, row.Timestamp} {
			if local, zone, ok := parseUsualTime(kind, s); ok {
				times++
				want, wantZone, err := parseAnyTime(kind, s, false)
				if err != nil || local != want || (zone == nil) != (wantZone == nil) || calendar.OffsetMs(0, zone) != calendar.OffsetMs(0, wantZone) {
					t.Fatalf("%q as %v: %d in %v, want %d in %v, %v", s, kind, local, zone, want, wantZone, err)
				}
			}
		}
		if whole, _, ok := canonicalDigits(s); ok {
			numbers++
			if n, err := numeric.Parse(s); err != nil || n.String() != s || !n.Fits(whole) {
				t.Fatalf("%q is not canonical: %v, %v", s, n, err)
			}
		}
	}
	if times < 1000 || numbers < 1000 {
		t.Errorf("only %d times and %d numbers had a usual form", times, numbers)
	}
}
