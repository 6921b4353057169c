package observe

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the metrics of nodes of different builds make one valid whole. Method: one has a label "member" of its own, and a metric
// that is of another type at the other; a third tells nothing, a fourth nonsense.
func TestTogether(t *testing.T) {
	one, two := New(Options{}), New(Options{})
	counters(one.registry, "changed", "It is a counter here.", "member").WithLabelValues("theirs").Inc()
	gauge(two.registry, "changed", "And a gauge here.").Set(5)
	parts := map[record.MemberID][]byte{3: nil, 4: []byte(`{"Families":["/w=="]}`)}
	for id, m := range map[record.MemberID]*Metrics{1: one, 2: two} {
		var err error
		if parts[id], err = m.Part(nil); err != nil {
			t.Fatal(err)
		}
	}
	w := httptest.NewRecorder()
	one.Together(parts).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	for _, want := range []string{
		"# TYPE changed counter\n" + `changed{exported_member="theirs",member="1"} 1` + "\n# HELP", `go_goroutines{member="2"}`,
		`up{member="2"} 1`, `up{member="3"} 0`, `up{member="4"} 0`,
	} {
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s is missing", want)
		}
	}
}
