package membership

import (
	"testing"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a requested hold pins the build that ran before it, however often the new build crashes before it has stored the hold, and
// holds until then. Method: one directory, on which the two builds take turns.
func TestRequestedHoldPinsTheLastBuild(t *testing.T) {
	path := t.TempDir()
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	startThisBuild := func(wantHold uint32) *Directory {
		t.Helper()
		d, err := Open(path)
		ok(err)
		_, _, err = d.Begin()
		ok(err)
		if got := d.WithRequestedHold(&placement.Table{}).HeldAt; got != wantHold {
			t.Fatalf("held at %d, want %d", got, wantHold)
		}
		return d
	}
	request := func(want fault.Code) {
		t.Helper()
		if err := RequestHold(path); fault.CodeOf(err) != want {
			t.Fatalf("the request: %v, want %v", err, want)
		}
	}
	request(fault.ResourceNotFound)
	ok(startThisBuild(0).Found())
	request(fault.InvalidRequest)

	file, err := readFile(path)
	ok(err)
	file.Starts++ // as a start of 0.3.0 does
	ok(writeFile(path, file))
	request(fault.None)
	startThisBuild(meta.BeforeHolds)
	d := startThisBuild(meta.BeforeHolds)
	if got := d.WithRequestedHold(&placement.Table{HeldAt: 12}).HeldAt; got != 12 {
		t.Errorf("the request has raised a stored hold to %d", got)
	}
	ok(d.EndHoldRequest())
	if d.RequestedHold() != 0 {
		t.Error("the request outlasts its end")
	}
	request(fault.InvalidRequest)
	startThisBuild(0)
}
