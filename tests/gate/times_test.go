package main

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

// Goal: the table begins with the slowest package, and its sum has every package once, failed ones too, and no test. Method: the
// events of packages that take 1, 2, … 17 seconds, and of one without tests.
func TestTimesTable(t *testing.T) {
	events := `{"Action":"skip","Package":"empty"}` + "\n"
	for n := 1; n <= slowestShown+2; n++ {
		action := "pass"
		if n == 16 {
			action = "fail"
		}
		events += fmt.Sprintf(`{"Action":%q,"Package":"%sp%d","Test":"TestIt","Elapsed":100}`+"\n", action, module, n)
		events += fmt.Sprintf(`{"Action":%q,"Package":"%sp%d","Elapsed":%[3]d}`+"\n", action, module, n)
	}
	r, err := readResults(strings.NewReader(events), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	const head = `   17.0 s  p17
   16.0 s  p16
`
	const tail = `    3.0 s  p3
    3.0 s  2 faster packages
  153.0 s  the sum of 17 packages
   90.0 s  wall time, with compiling and linking
  170.0 s  CPU time, with compiling and linking
`
	if got := timesTable(r.times, 90*time.Second, 170*time.Second); !strings.HasPrefix(got, head) || !strings.HasSuffix(got, tail) {
		t.Errorf("the table is:\n%s", got)
	}
}
