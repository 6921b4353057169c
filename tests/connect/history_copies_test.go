//go:build integration

package connect

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Goal: an older copy over the files of a crashed node is noticed, whichever folders it has, and a crash with new permissions is no copy.
// Method: the files are saved, and the node writes on until it has renewed its stamp, and is killed.
func TestHistoryOfCopyAfterCrash(t *testing.T) {
	for part, want := range map[string]string{"": "", "stamp": "runs on copied", "log recovery": "runs on copied", "log/long": "class long"} {
		t.Run(part, func(t *testing.T) {
			s, saved := &sinks{world: newWorld(t)}, t.TempDir()
			s.topic(t, "numbers")
			s.create(t, s.fileSink().config.with("topics=numbers name=file"))
			s.send(3)
			s.node.Kill()
			succeed(t, os.CopyFS(saved, os.DirFS(s.data())))
			s.start()
			stamp := filepath.Join(s.data(), "tiering", "stamp.json")
			older, err := os.ReadFile(stamp)
			succeed(t, err)
			s.send(3)
			await(t, func() bool { now, _ := os.ReadFile(stamp); return !bytes.Equal(now, older) }, "a new stamp")
			s.node.Kill()
			succeed(t, errors.Join(os.Chmod(stamp, 0o660), os.Chown(stamp, -1, os.Getgid())))
			for name := range strings.FieldsSeq(part) {
				if to := filepath.Join(s.data(), name); name == "stamp" {
					succeed(t, os.WriteFile(stamp, older, 0o640))
				} else {
					succeed(t, errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(filepath.Join(saved, name)))))
				}
			}
			s.start()
			var said lazy
			await(t, func() bool {
				text, err := exec.Command(s.binary, "cluster", "health", "--addr", s.node.GRPC()).CombinedOutput()
				said.text = string(text)
				return (err == nil) == (want == "") && strings.Contains(said.text, want)
			}, "health to say %q: %v", want, &said)
		})
	}
}
