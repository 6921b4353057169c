package service

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/backup"
)

// Goal: a request reaches only the configured locations and plain folders below them. Method: a table; nothing is opened.
func TestPermit(t *testing.T) {
	s := &Service{Ports: Ports{Config: backup.Config{URL: "s3://b/p/", Allowed: []string{"/mnt/b", "s3://far/p?profile=far"}}}}
	for requested, want := range map[string]string{
		"": "s3://b/p/", "s3://b/p": "s3://b/p/", "s3://b/p/daily/": "s3://b/p/daily", "file:///mnt/b/x": "/mnt/b/x",
		"s3://far/p/x": "s3://far/p/x?profile=far", "s3://far/p?profile=far": "s3://far/p?profile=far",

		"s3://b": "", "s3://b/p2": "", "s3://b/p/../q": "", "s3://b/p/%2e%2e": "", "s3://b/p?profile=far": "", "s3://b/p#x": "",
		"s3://far/p?profile=far&x=y": "", "/mnt/b/../c": "", "/mnt/b2": "", "/mnt/b/.hidden": "", ".": "",
	} {
		if got, err := s.Permit(requested); got != want || (err != nil) != (want == "") {
			t.Errorf("%q gives %q, %v; want %q", requested, got, err, want)
		}
	}
	if got, err := new(Service).Permit("."); err == nil {
		t.Errorf("a node without settings permits %q", got)
	}
}
