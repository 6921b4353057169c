//go:build node || integration

package cli

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"testing"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/worker"
)

// Goal: the console shows each setting of a server under its key, and no secret. Method: a node is configured as the server does it.
func TestEverySettingIsShown(t *testing.T) {
	t.Parallel()
	s := &shell{Process: Process{Connect: &worker.Config{}, Environ: []string{
		"MILLSTREAM_DATA=" + t.TempDir(), "MILLSTREAM_HTTP_LISTEN=" + freePort, "MILLSTREAM_KAFKA_LISTEN=", "MILLSTREAM_GRPC_LISTEN=",
		"MILLSTREAM_NATS_LISTEN=", "MILLSTREAM_S3_ACCESS_KEY_ID=hush", "MILLSTREAM_S3_SECRET_ACCESS_KEY=hush",
		"MILLSTREAM_S3_ENDPOINT=http://ann:hush@127.0.0.1:1", "MILLSTREAM_CONNECT_PROGRAMS=load=true hush",
	}}}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	all, err := s.loadSettings(urfave.NewContext(nil, flag.NewFlagSet("", flag.ContinueOnError), nil))
	check(err)
	config, err := s.configured(all)
	check(err)
	m := clustertest.Start(t, config.member)
	response, err := http.Get("http://" + m.HTTPAddr() + "/api/v1/nodes/self/settings")
	check(err)
	var shown struct{ Settings map[string]string }
	check(errors.Join(json.NewDecoder(response.Body).Decode(&shown), response.Body.Close()))
	if text := fmt.Sprint(shown); strings.Contains(text, "hush") {
		t.Errorf("a secret is shown: %s", text)
	}
	for _, k := range settings {
		if _, ok := shown.Settings[k.key]; !ok && !k.rare() {
			t.Errorf("%s is not shown: add it to cluster/shown_settings.go, or to programSettings", k.key)
		}
		delete(shown.Settings, k.key)
	}
	if len(shown.Settings) > 0 {
		t.Errorf("the server has no such keys: %v", shown.Settings)
	}
}
