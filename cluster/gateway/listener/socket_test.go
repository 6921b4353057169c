package listener

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Goal: without the kernel's counts, a large write reports its progress and keeps its bytes. Method: pieces of several sizes, on a
// connection that is not TCP.
func TestWriteInSteps(t *testing.T) {
	pieces := net.Buffers{[]byte("head"), bytes.Repeat([]byte("x"), 2*stepBytes), {}, []byte("tail")}
	want := bytes.Join(pieces, nil)
	var got []byte
	var steps []int
	write := func(b net.Buffers) error {
		got = append(got, bytes.Join(b, nil)...)
		return nil
	}
	err := NewSocket(&socket{}).Write(pieces, len(want), write, func(n int) { steps = append(steps, n) })
	if err != nil || !bytes.Equal(got, want) || !slices.Equal(steps, []int{stepBytes, stepBytes, 8}) {
		t.Errorf("%d of %d bytes in the steps %v: %v", len(got), len(want), steps, err)
	}
}

// Goal: the log names a client that is cut off, at a bounded rate, and counts the rest. Method: a hundred at once, and one a minute later.
func TestCutOffLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text strings.Builder
		log := NewCutOffLog(slog.New(slog.NewTextHandler(&text, nil)), "kafka")
		c := CutOff{User: "ann", Remote: "192.0.2.1:7", ClientID: "app", Held: 42, Why: errors.New("frozen")}
		for range 100 {
			log.Add(c)
		}
		<-time.After(time.Minute)
		log.Add(c)
		const last = "listener=kafka user=ann remote=192.0.2.1:7 client_id=app bytes=42 err=frozen others_not_logged=80\n"
		if strings.Count(text.String(), "\n") != reportsPerMinute+1 || !strings.HasSuffix(text.String(), last) {
			t.Errorf("the log is:\n%s", &text)
		}
	})
}
