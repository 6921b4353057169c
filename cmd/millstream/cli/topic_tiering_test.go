//go:build node || integration

package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: dev tiers into a folder, and describe, the HTTP API and the metrics show the true sizes and why uploads wait. Method:
// compare with the files of the folder, then move the folder away.
func TestTieringIsShown(t *testing.T) {
	integration.Only(t)
	dir := t.TempDir()
	dev := inBackground(t, "dev", "--data", dir, "--kafka", freePort, "--grpc", freePort, "--http", freePort, "--nats", "", "--postgres", "")
	defer dev.ends()
	env, web := []string{"MILLSTREAM_ADDR=" + dev.says(`gRPC +(\S+)\n`)}, dev.says(`HTTP +(\S+)/metrics`)
	cmd := func(in, line string) string {
		return commandLine(t, in, env, strings.Fields(line)...).must(t, 0).stdout
	}
	shows := func(source, pattern string) {
		t.Helper()
		harness.Await(t, time.Minute, func() bool {
			if strings.HasPrefix(source, "/") {
				return regexp.MustCompile(pattern).MatchString(httpBody(t, web+source))
			}
			return regexp.MustCompile(pattern).MatchString(cmd("", source))
		}, "%s shows %s", source, pattern)
	}
	cmd("", "topic create clicks --config remote.storage.enable=true --config local.retention.ms=1 --config segment.ms=1")
	cmd("a\nb\nc\n", "produce clicks")
	shows("topic describe clicks", `\n0\s+3\s+\d+\s+3\s+\d+\s+\d\s+none`)

	files, _ := filepath.Glob(filepath.Join(dir, "objects/tiered/*/topics/*/0/*"))
	var size int64
	for _, name := range files {
		if info, err := os.Stat(name); err == nil {
			size += info.Size()
		}
	}
	var topic topicDetail
	if err := json.Unmarshal([]byte(cmd("", "topic describe clicks --output json")), &topic); err != nil {
		t.Fatal(err)
	}
	if got := topic.Partitions[0].Tiering; size == 0 || got.RemoteBytes != size || got.RemoteSegments != int64(len(files)) {
		t.Fatalf("%+v, but the folder has %d bytes in %d files", got, size, len(files))
	}
	shows("/api/v1/topics/clicks", fmt.Sprintf(`"remote_bytes":%d,`, size))
	shows("/metrics", fmt.Sprintf(`tiering_remote_bytes{topic="clicks"} %d\n`, size))

	if err := os.Rename(filepath.Join(dir, "objects"), filepath.Join(dir, "away")); err != nil {
		t.Fatal(err)
	}
	cmd("d\ne\n", "produce clicks")
	shows("topic describe clicks", `(?s)2 offsets, [1-9]\d+ bytes.*uploads wait in 1 of 1 partitions.*is mounted`)
	for _, metric := range []string{"local_bytes", "upload_lag_bytes", "upload_lag_seconds", "upload_overdue_seconds", "objectstore_errors"} {
		shows("/metrics", metric+`\S* [1-9]`)
	}
}

func httpBody(t *testing.T, url string) string {
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// Goal: the secret key is never printed, and not accepted where other users see it. Method: print-config and a command line.
func TestS3SecretStaysSecret(t *testing.T) {
	printed := commandLine(t, "", []string{"MILLSTREAM_S3_SECRET_ACCESS_KEY=hunter2"}, "server", "print-config").must(t, 0)
	rejected := commandLine(t, "", nil, "server", "--data", t.TempDir(), "--s3-secret-access-key", "hunter2")
	rejected.says(t, "file:PATH")
	if all := printed.stdout + rejected.stderr; strings.Contains(all, "hunter2") || !strings.Contains(all, redacted) {
		t.Fatal(all)
	}
}
