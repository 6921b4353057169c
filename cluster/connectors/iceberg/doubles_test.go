package iceberg

import "testing"

// Goal: a number of plain JSON that loses a digit in a double is a warning. Method: the controls are doubles with needless digits.
func TestRoundedDouble(t *testing.T) {
	for number, want := range map[string]string{
		"99999999999999.99": "rounded a number to a double", "-90071992.54740993": "rounded a number to a double",
		"0.10000000000000001": "", "-1.0000000000000001e-05": "", "12345678.91": "",
	} {
		t.Run(number, func(t *testing.T) {
			w := newWorld(t)
			a := w.start()
			a.deliver(w.record(0, "", `{"amount":`+number+`}`))
			w.expectTypes("amount double")
			a.expectWarning(want)
		})
	}
}
