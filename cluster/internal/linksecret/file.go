package linksecret

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/cluster/security/keyfile"
	"github.com/millstream-io/millstream/proto/fault"
)

// defaultInterval is how often the file is read.
const defaultInterval = 10 * time.Second

// File watches the file of cluster secrets. It is nil on a node without one.
type File struct {
	name    string
	logger  *slog.Logger
	ring    *link.Secrets
	broken  atomic.Bool
	stop    chan struct{}
	stopped chan struct{}

	taken, seen [][]byte // the secrets in use, and different ones that the last read has found
	problem     string   // why the file is rejected
}

// Open reads the cluster secrets, and watches the file until Close. An interval of 0 means the default.
func Open(name string, interval time.Duration, logger *slog.Logger) (*File, error) {
	f := &File{name: name, logger: logger, stop: make(chan struct{}), stopped: make(chan struct{})}
	var err error
	if f.taken, err = readSecrets(f.name); err == nil {
		f.ring, err = link.NewSecrets(f.taken...)
	}
	if err != nil {
		return nil, fault.New(fault.InvalidConfig, "the cluster secrets in %s (link.secret_file) cannot be taken: %w", f.name, err).
			WithHint("write one secret on each line and nothing else; `head -c 32 /dev/urandom | base64` makes one")
	}
	go f.follow(cmp.Or(interval, defaultInterval))
	return f, nil
}

// Secrets is what the link proves and accepts; nil without a file. It follows the file.
func (f *File) Secrets() *link.Secrets {
	if f == nil {
		return nil
	}
	return f.ring
}

// Notes returns a warning while the file is invalid.
func (f *File) Notes() []string {
	if f == nil || !f.broken.Load() {
		return nil
	}
	return []string{"link.secret_file is not taken, and the node would not start with it: see the log"}
}

// Close stops watching the file.
func (f *File) Close() {
	if f != nil {
		close(f.stop)
		<-f.stopped
	}
}

func (f *File) follow(every time.Duration) {
	defer close(f.stopped)
	timer := time.NewTimer(every)
	defer timer.Stop()
	for {
		select {
		case <-f.stop:
			return
		case <-timer.C:
		}
		f.look()
		if f.seen != nil {
			timer.Reset(every / 20)
		} else {
			timer.Reset(every)
		}
	}
}

// look applies new secrets only when it reads them for the second time: a file that is being written may lack a line, which would
// close the connections that use that secret.
func (f *File) look() {
	before := f.seen
	secrets, err := readSecrets(f.name)
	f.seen = nil
	switch {
	case err != nil || slices.EqualFunc(secrets, f.taken, bytes.Equal):
	case !slices.EqualFunc(secrets, before, bytes.Equal):
		f.seen = secrets
		return
	default:
		var ended int
		if ended, err = f.ring.Replace(secrets...); err == nil {
			f.taken = secrets
			f.logger.Info("cluster secrets changed", "file", f.name, "secrets", len(secrets), "connections_ended", ended)
		}
	}
	switch {
	case err == nil && f.problem != "":
		f.problem = ""
		f.logger.Info("the file of cluster secrets can be read again", "file", f.name)
	case err != nil && f.problem != err.Error():
		f.problem = err.Error()
		f.logger.Warn("the file of cluster secrets is not taken: they stay as they were", "file", f.name, "err", err)
	}
	f.broken.Store(err != nil)
}

// readSecrets reads a file of secrets. Its errors name lines, never their contents.
func readSecrets(name string) ([][]byte, error) {
	text, err := keyfile.Read(name)
	if err != nil {
		return nil, err
	}
	return parseSecrets(text)
}

// parseSecrets allows no comments: a line that was meant as one would be a secret that others can guess.
func parseSecrets(text []byte) (secrets [][]byte, err error) {
	isUTF8 := utf8.Valid(text)
	for i, line := range bytes.Split(keyfile.Text(text), []byte("\n")) {
		switch line = bytes.TrimSpace(line); {
		case len(line) == 0:
			continue
		case !utf8.Valid(line) || bytes.ContainsFunc(line, unicode.IsControl):
			return nil, fmt.Errorf("line %d has a control character, or is neither UTF-8 nor UTF-16 with a byte-order mark", i+1)
		case !isUTF8 && utf8.RuneCount(line) < len(line): // UTF-8 that is appended to UTF-16 reads as other letters
			return nil, fmt.Errorf("line %d is not ASCII, and the file is not UTF-8 throughout: save it as UTF-8", i+1)
		case line[0] == '#':
			return nil, fmt.Errorf("line %d begins with #, and the file has no comments", i+1)
		case len(line) < link.MinSecretBytes:
			return nil, fmt.Errorf("line %d has %d bytes, at least %d are needed", i+1, len(line), link.MinSecretBytes)
		}
		secrets = append(secrets, line)
	}
	if len(secrets) == 0 || len(secrets) > link.MaxSecrets {
		return nil, fmt.Errorf("it has %d secrets, 1 to %d are taken", len(secrets), link.MaxSecrets)
	}
	return secrets, nil
}
