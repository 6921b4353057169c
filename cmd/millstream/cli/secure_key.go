package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
)

const (
	keyFileKey        = "object_store.key_file"
	allowPlaintextKey = "object_store.allow_plaintext"
)

func (s *shell) secureKeyCommand() *urfave.Command {
	return &urfave.Command{
		Name: "key", Usage: "add a key that encrypts tiered segments and backups", ArgsUsage: "FILE", Action: s.secureKey,
		Description: "FILE is that of --object-store-key-file, and is created if it is missing. Its first key encrypts, and all decrypt.\n" +
			"To rotate, add a key and give all nodes the file. Then move the key first with --use, and give them the file again.",
		Flags: []urfave.Flag{&urfave.StringFlag{Name: "use", Usage: "add no key, but encrypt with the key `ID` from now on"}},
	}
}

func (s *shell) secureKey(c *urfave.Context) error {
	file, err := oneArgument(c, "FILE")
	if err != nil {
		return err
	}
	var text []byte
	keys, err := encrypted.NewKeyFile(file).Read()
	if err == nil {
		text, err = os.ReadFile(file)
	}
	if err != nil && (c.IsSet("use") || !errors.Is(err, fs.ErrNotExist)) {
		return fail(exitFailure, file+" was not changed").because("%v", err).hint("repair it, or name a file that does not exist yet")
	}
	var lines []string
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.TrimSuffix(line, "\n")+"\n")
	}
	if c.IsSet("use") {
		return s.useKey(file, lines, keys, c.String("use"))
	}
	key := encrypted.NewKey()
	if err := writeKeyFile(file, append(lines, key.Line())); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "added key %s to %s\n", key.ID(), file)
	s.notef("Keep a copy away from the nodes and the bucket. If a key is lost, so is all that it has encrypted: no backup contains it.")
	if len(keys) == 0 {
		s.notef("Start every node with --object-store-key-file %s", shellWord(file))
	} else {
		s.notef("When every node has this file: millstream secure key %s --use %s", shellWord(file), key.ID())
	}
	return nil
}

// useKey moves a key's line to the top, with its comment.
func (s *shell) useKey(file string, lines []string, keys encrypted.Keys, id string) error {
	at := slices.IndexFunc(lines, func(line string) bool {
		own, err := encrypted.ParseKeys(line)
		return err == nil && own[0].ID() == id
	})
	if at < 0 {
		return usage("%s has no such key", file).hint("--use with one of %s", strings.Join(keys.IDs(), ", "))
	}
	if err := writeKeyFile(file, slices.Concat(lines[at:at+1], lines[:at], lines[at+1:])); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "key %s is the first of %s, and encrypts\n", id, file)
	s.notef("Give every node this file. Keep the other keys as long as a tiered segment or a backup needs them.")
	return nil
}

func writeKeyFile(file string, lines []string) error {
	target, _ := filepath.EvalSymlinks(file) // empty for a new file
	if err := replaceFile(cmp.Or(target, file), []byte(strings.Join(lines, ""))); err != nil {
		return fail(exitFailure, file+" was not written").because("%v", err)
	}
	// A key must not vanish in a power cut after it has encrypted something. Windows cannot sync a folder.
	if dir, err := os.Open(filepath.Dir(cmp.Or(target, file))); err == nil {
		_, _ = dir.Sync(), dir.Close()
	}
	return nil
}

// locationFlags are the options of a command that opens a location of backups itself.
func locationFlags() []urfave.Flag {
	return append([]urfave.Flag{
		&urfave.StringFlag{Name: "key-file", Usage: "`FILE` with the keys of encrypted backups"},
		&urfave.BoolFlag{Name: "allow-plaintext", Usage: "with --key-file, also read backups that are not encrypted"},
	}, s3Flags()...)
}

// withKeys adds the options for encryption, or else the variables of the nodes' settings.
func (s *shell) withKeys(c *urfave.Context, b cluster.BackupStore) (cluster.BackupStore, error) {
	b.KeyFile, b.AllowPlaintext = cmp.Or(c.String("key-file"), s.env(setting{key: keyFileKey}.env())), c.Bool("allow-plaintext")
	if variable := (setting{key: allowPlaintextKey}).env(); !c.IsSet("allow-plaintext") && s.env(variable) != "" {
		if err := takeBool(&b.AllowPlaintext, s.env(variable)); err != nil {
			return b, usage("invalid %s", variable).because("%v", err)
		}
	}
	if _, err := encrypted.NewKeyFile(b.KeyFile).Read(); err != nil {
		return b, usage("invalid --key-file").because("%v", err).hint("a copy of the nodes' --object-store-key-file")
	}
	return b, nil
}
