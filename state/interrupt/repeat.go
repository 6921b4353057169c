package interrupt

import (
	"errors"
	"os"
	"strings"
	"syscall"
)

// Repeat retries a call until no signal interrupts it, and returns its error.
func Repeat(call func() error) error {
	for {
		if err := call(); !Is(err) {
			return err
		}
	}
}

// Close closes a file whose relevant data is already synced. An interrupted close has closed the file, and the descriptor may
// already belong to another file, so close is the one call that is never retried.
func Close(f *os.File) error {
	if err := f.Close(); !errors.Is(err, syscall.EINTR) {
		return err
	}
	return nil
}

// Retried reports whether Badger's message says that Badger retries an interrupted call by itself.
func Retried(text string) bool {
	return strings.Contains(text, syscall.EINTR.Error()) && strings.HasSuffix(text, "retrying")
}

// Is reports whether an error comes from an interrupted call, even if a library has kept only its text.
func Is(err error) bool {
	return errors.Is(err, syscall.EINTR) || err != nil && strings.Contains(err.Error(), syscall.EINTR.Error())
}
