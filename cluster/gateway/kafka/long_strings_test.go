package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Goal: a string that is too long costs neither the response nor those before it, and its source stays as it is. Method: a setting of
// 40,000 bytes beside one of the most that fits, in a classic and a flexible version.
func TestLongStringInResponse(t *testing.T) {
	long, longest := strings.Repeat("x", 40_000), strings.Repeat("y", maxString)
	for _, version := range []int16{1, 4} {
		settings := []kmsg.DescribeConfigsResponseResourceConfig{{Name: "a", Value: &long}, {Name: "b", Value: &longest}}
		o := &output{version: version, head: []byte("earlier")}
		o.message(&kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{Configs: settings}}})
		body, isKept := strings.CutPrefix(string(o.head), "earlier")
		read := kmsg.DescribeConfigsResponse{Version: version}
		if err := read.ReadFrom([]byte(body)); err != nil || !isKept {
			t.Fatalf("version %d: %v; the earlier response is kept: %t", version, err, isKept)
		}
		got := read.Resources[0].Configs
		if !strings.HasPrefix(*got[0].Value, "(40000 bytes, too long") || *got[1].Value != longest || len(*settings[0].Value) != 40_000 {
			t.Errorf("version %d: %.80s, %.80s; the source has %.80s", version, *got[0].Value, *got[1].Value, *settings[0].Value)
		}
	}
}
