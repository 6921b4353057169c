package worker

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/connect"
)

// reference is ${env:NAME}, ${file:NAME} or ${file:NAME:key}.
var reference = regexp.MustCompile(`\$\{(env|file):([^{}]*)\}`)

// maxSecretBytes limits a secrets file, and the total size of a connector's resolved references.
const maxSecretBytes = 1 << 20

// resolveAll replaces references by their values, and gives s.scrub all secrets. whole is false if a reference cannot be
// resolved.
func (w *Worker) resolveAll(s *setup, given connect.Config) (resolved connect.Config, whole bool) {
	resolved, whole = maps.Clone(given), true
	room := maxSecretBytes
	for _, key := range slices.Sorted(maps.Keys(given)) {
		k := findKey(s.keys, key)
		switch {
		case k == nil: // nobody reads it
			continue
		case !reference.MatchString(given[key]):
		case !takesReferences(&s.plugin, k):
			s.problemf(key, "takes no reference, since its value may end up in records: secrets, addresses and users take one")
		default:
			var failed error
			s.referring = true
			resolved[key] = reference.ReplaceAllStringFunc(given[key], func(ref string) (v string) {
				if failed == nil {
					v, failed = w.resolve(ref)
				}
				room -= len(v)
				if room < 0 {
					v, failed = "", fmt.Errorf("the references stand for more than %d bytes", maxSecretBytes)
				}
				s.scrub.add(v)
				return v
			})
			if failed != nil {
				whole = false
				s.problemf(key, "%v", failed)
			}
		}
		s.scrub.addSetting(resolved[key], k.Type == connect.Secret)
	}
	s.scrub.addVisible(&s.plugin, s.keys, given, s.secretKeys(given))
	s.scrub.seal()
	return resolved, whole
}

// ofConnection matches the settings that say where to connect, or as whom.
var ofConnection = regexp.MustCompile(`(^|\.)(tls|ssl|(url|uri|host|hostname|port|servers|endpoint|region|user|username|dbname|key\.id)$)`)

// takesReferences is false for settings that may end up in records or in names, where no scrubber looks.
func takesReferences(p *connect.Plugin, k *connect.Key) bool {
	if f := connect.FindForeign(p.Foreign, k.Name); f != nil && f.As != "" {
		k = findKey(p.Keys, f.As)
	}
	own := slices.ContainsFunc(p.Keys, func(o connect.Key) bool { return o.Name == k.Name })
	return k.Type == connect.Secret || own && ofConnection.MatchString(k.Name)
}

func (w *Worker) resolve(ref string) (string, error) {
	parts := reference.FindStringSubmatch(ref)
	shown := printable(clip(ref))
	if parts[1] == "env" {
		if w.config.Env != nil {
			if v, ok := w.config.Env(parts[2]); ok {
				return v, nil
			}
		}
		return "", fmt.Errorf("%s is not among the variables that this node gives to connectors", shown)
	}
	name, key, keyed := strings.Cut(parts[2], ":")
	text, err := readSecret(w.config.Secrets, name)
	if err != nil {
		return "", fmt.Errorf("%s cannot be read: %w", shown, err)
	}
	if !keyed {
		return strings.TrimRight(text, "\r\n"), nil
	}
	if v, ok := property(text, key); ok {
		return v, nil
	}
	return "", fmt.Errorf("%s cannot be read: the file has no line that sets this key", shown)
}

// readSecret reads a file below a folder. Its errors do not reveal the folder's path.
func readSecret(folder, name string) (string, error) {
	if folder == "" {
		return "", errors.New("this node has no folder of secrets; set connect.secrets")
	}
	if whole, err := filepath.Abs(folder); err == nil && filepath.IsAbs(name) {
		if below, err := filepath.Rel(whole, name); err == nil {
			name = below
		}
	}
	if !filepath.IsLocal(name) {
		return "", errors.New("it is not below the node's folder of secrets")
	}
	b, err := readBelow(folder, name)
	var inPath *fs.PathError
	switch {
	case errors.As(err, &inPath):
		return "", inPath.Err
	case err != nil:
		return "", err
	case len(b) > maxSecretBytes:
		return "", fmt.Errorf("the file has more than %d bytes", maxSecretBytes)
	case !utf8.Valid(b):
		return "", errors.New("the file is not text in UTF-8")
	}
	return strings.TrimPrefix(string(b), "\ufeff"), nil
}

func readBelow(folder, name string) ([]byte, error) {
	root, err := os.OpenRoot(folder)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }()
	// Opening a pipe would block until it has a writer.
	if is, err := root.Stat(name); err != nil {
		return nil, err
	} else if !is.Mode().IsRegular() {
		return nil, errors.New("it is no plain file")
	}
	f, err := root.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, maxSecretBytes+1))
}

// property reads a key from a Java properties file, as Kafka's FileConfigProvider does. The last line that sets it counts.
func property(text, key string) (value string, found bool) {
	const blank = " \t\f"
	var line []byte
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)+"\n", "\n")
	for _, part := range lines {
		part = strings.TrimLeft(part, blank)
		if len(line) == 0 && (part == "" || part[0] == '#' || part[0] == '!') {
			continue
		}
		line = append(line, part...)
		if slashes := len(part) - len(strings.TrimRight(part, `\`)); slashes%2 == 1 {
			line = line[:len(line)-1]
			continue
		}
		if name, rest := unescape(string(line), "=:"+blank); name == key {
			rest = strings.TrimLeft(rest, blank)
			if rest != "" && (rest[0] == '=' || rest[0] == ':') {
				rest = strings.TrimLeft(rest[1:], blank)
			}
			value, _ = unescape(rest, "")
			found = true
		}
		line = line[:0]
	}
	return value, found
}

const unitBytes = len(`\uXXXX`)

// unitsAt reads all \uXXXX that s begins with: Java writes some characters as a surrogate pair.
func unitsAt(s string) (units []uint16) {
	for ; len(s) >= unitBytes && strings.HasPrefix(s, `\u`); s = s[unitBytes:] {
		n, err := strconv.ParseUint(s[2:unitBytes], 16, 16)
		if err != nil {
			break
		}
		units = append(units, uint16(n))
	}
	return units
}

// unescape reads up to the first of ends that has no backslash before it.
func unescape(s, ends string) (text, rest string) {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		c := s[i]
		if strings.IndexByte(ends, c) >= 0 {
			return b.String(), s[i:]
		}
		if c == '\\' && i+1 < len(s) {
			i++
			c = s[i]
			if at := strings.IndexByte("tnrf", c); at >= 0 {
				c = "\t\n\r\f"[at]
			} else if units := unitsAt(s[i-1:]); len(units) > 0 {
				b.WriteString(string(utf16.Decode(units)))
				i += len(units)*unitBytes - 2
				continue
			}
		}
		b.WriteByte(c)
	}
	return b.String(), ""
}
