package browser

import (
	"encoding/csv"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// download presses a control and returns the text of the file that it saves, without a byte order mark.
func (b *tab) download(control string) string {
	b.t.Helper()
	eval[bool](b, `{
		const create = URL.createObjectURL;
		window.saved = null;
		URL.createObjectURL = blob => (URL.createObjectURL = create)(window.saved = blob);
		true
	}`)
	b.press(control)
	b.await("window.saved")
	return eval[string](b, "saved.text()")
}

// Goal: a CSV keeps its values, and no cell starts a formula, whichever separator a spreadsheet assumes. Method: Go's reader parses what
// the page's module writes. The cells as they were are the control.
func TestCSVStartsNoFormula(t *testing.T) {
	b := openTab(startBrowser(t), t, openMember(t).HTTPAddr())
	format := func(cells []string) string {
		row, err := json.Marshal(cells)
		check(t, err)
		return eval[string](b, "import('./console/download.js').then(m => m.csv([JSON.parse(%s)]))", string(row))
	}
	harmless := []string{"tea", "", "-9007199254740993", "-1.50", "-1e-7", `a "b", c`, "two\nlines", "a=b", "ü;ß", `{"n":-1}`}
	if got, err := csv.NewReader(strings.NewReader(format(harmless))).Read(); err != nil || !slices.Equal(got, harmless) {
		t.Errorf("read %q, %v", got, err)
	}
	formula := regexp.MustCompile(`(^|[;\t\r\n])[ "]*[-=+@＝]`)
	for _, cell := range []string{"=1+1", "+1+1", "-1+1", "@SUM(1)", " =1", "\t=1", "\r=1", "＝1", "a;=1", "a\n=1", `a;"=1`} {
		if got := format([]string{cell}); !formula.MatchString(cell) || formula.MatchString(got) {
			t.Errorf("%q is written as %q", cell, got)
		}
	}
}
