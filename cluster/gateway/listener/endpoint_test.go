package listener_test

import (
	"net"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// Goal: a listener listens on loopback alone unless it is told that everybody may come. Method: a table of addresses, with and
// without Anywhere; none is opened.
func TestResolve(t *testing.T) {
	for address, want := range map[string]struct{ safe, insecure string }{
		":9092":          {"127.0.0.1:9092", "127.0.0.1:9092"},
		"localhost:9092": {"127.0.0.1:9092", "127.0.0.1:9092"},
		"127.0.0.2:9092": {"127.0.0.2:9092", "127.0.0.2:9092"},
		"[::1]:9092":     {"[::1]:9092", "[::1]:9092"},
		"0.0.0.0:9092":   {"", "0.0.0.0:9092"},
		"example.com:80": {"", "example.com:80"},
		"9092":           {},
	} {
		for insecure, want := range map[bool]string{false: want.safe, true: want.insecure} {
			got, err := listener.Resolve(address, insecure)
			if got != want || (err == nil) != (want != "") {
				t.Errorf("%s, insecure %v: %q, %v", address, insecure, got, err)
			}
		}
	}
}

// Goal: a listener is opened where it should be, is taken as it is where it is open, stays closed without an address, and says
// its name, the address and what to try where it cannot be opened. Method: a listener in the way.
func TestOpen(t *testing.T) {
	l, err := listener.Door{Name: "Kafka", Address: ":0"}.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if ip := l.Addr().(*net.TCPAddr).IP; !ip.IsLoopback() {
		t.Errorf("it listens on %s", ip)
	}
	if given, err := (listener.Door{Given: l, Address: "nowhere"}).Open(); given != l || err != nil {
		t.Errorf("a given listener: %v, %v", given, err)
	}
	if none, err := (listener.Door{}).Open(); none != nil || err != nil {
		t.Errorf("no address: %v, %v", none, err)
	}
	for address, wants := range map[string][]string{
		l.Addr().String(): {"open the Kafka listener on " + l.Addr().String(), "free the port, or give another address"},
		"0.0.0.0:0":       {"open the Kafka listener", `"0.0.0.0:0" is not a loopback address`},
	} {
		_, err := listener.Door{Name: "Kafka", Address: address}.Open()
		for _, want := range wants {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v does not say %q", address, err, want)
			}
		}
	}
	listener.Close(nil)
}
