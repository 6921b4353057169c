package encrypted

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
)

const (
	keyBytes        = 32
	idBytes         = 8
	maxKeyFileBytes = 64 << 10
)

// Key is a master key. Its id is derived from it, so two nodes with the same id have the same key, and a mistyped key is never taken for
// a damaged object.
type Key struct{ secret [keyBytes]byte }

// NewKey returns a random key.
func NewKey() (k Key) {
	_, _ = rand.Read(k.secret[:]) // never fails
	return k
}

func (k Key) rawID() []byte {
	sum := sha256.Sum256(append([]byte("millstream key id"), k.secret[:]...))
	return sum[:idBytes]
}

// ID is 16 hexadecimal digits, and no secret.
func (k Key) ID() string { return hex.EncodeToString(k.rawID()) }

// Line is the key's line in a key file, with its newline. It is secret.
func (k Key) Line() string {
	return k.ID() + " " + base64.StdEncoding.EncodeToString(k.secret[:]) + "\n"
}

// Keys are the keys of a file. The first encrypts, and all decrypt.
type Keys []Key

// IDs lists the ids in order.
func (keys Keys) IDs() (ids []string) {
	for _, k := range keys {
		ids = append(ids, k.ID())
	}
	return ids
}

// ParseKeys reads lines of the form "[ID] BASE64 [# comment]". There must be a key. Its errors repeat nothing of the text.
func ParseKeys(text string) (keys Keys, _ error) {
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		secret, err := base64.StdEncoding.DecodeString(fields[len(fields)-1])
		if err != nil || len(secret) != keyBytes || len(fields) > 2 {
			return nil, fmt.Errorf("line %d is not an id and %d bytes in base64", i+1, keyBytes)
		}
		k := Key{[keyBytes]byte(secret)}
		if len(fields) == 2 && fields[0] != k.ID() {
			return nil, fmt.Errorf("the key in line %d does not match its id: one of them was changed", i+1)
		}
		if !slices.Contains(keys, k) {
			keys = append(keys, k)
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("it has no key")
	}
	return keys, nil
}

// KeyFile is read at each use, which costs far less than the request that follows. It is safe for concurrent use. Nil has no keys.
type KeyFile struct {
	path string
	last atomic.Pointer[Keys]
}

// NewKeyFile returns nil for an empty path. It does not read the file.
func NewKeyFile(path string) *KeyFile {
	if path == "" {
		return nil
	}
	return &KeyFile{path: path}
}

// Read returns the keys that the file has now. It blocks.
func (f *KeyFile) Read() (Keys, error) {
	if f == nil {
		return nil, nil
	}
	keys, err := readKeys(f.path)
	if err != nil {
		return nil, fmt.Errorf("read the key file %s: %w", f.path, err)
	}
	f.last.Store(&keys)
	return keys, nil
}

func readKeys(path string) (Keys, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxKeyFileBytes) {
		return nil, fmt.Errorf("it is not a regular file of up to %d KiB", maxKeyFileBytes>>10)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return ParseKeys(string(text))
}

// IDs lists the keys of the last successful Read. It does not block.
func (f *KeyFile) IDs() []string {
	if f == nil || f.last.Load() == nil {
		return nil
	}
	return f.last.Load().IDs()
}
