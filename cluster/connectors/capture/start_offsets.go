package capture

import (
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
)

// CheckOffset returns a connect.Plugin.CheckOffset. checkLog judges a changed offset of the log.
func CheckOffset(checkLog func(Point) error) func(_ connect.Config, was, to connect.Position) error {
	const instead = "set the offsets unchanged, resume the connector, and run `millstream connect snapshot NAME TABLE --truncate`"
	return func(_ connect.Config, was, to connect.Position) error {
		switch n, pass, _ := parseWhere(to.Where); {
		case to.Where == whereLog:
			if err := checkLog(Point{to.At[0], to.Note}); err != nil {
				return fmt.Errorf("%w; or %s", err, instead)
			}
		case pass > 0:
			return history.CheckCounted(was, to, instead)
		case n.Space != "" && was.Where != "" && was.Note == to.Note:
			return errors.New("it only says that the table's snapshot is complete: " + instead)
		}
		return nil
	}
}

// Adopter is a Database whose server keeps the position of the log.
type Adopter interface {
	// Adopted reports whether Start has found such a position, which an earlier reader may have advanced.
	Adopted() bool
}

func (s *source) adopted() bool {
	db, ok := s.db.(Adopter)
	return ok && db.Adopted()
}

// adoptionWarning is for a table that no snapshot has made complete. p may be nil.
func (s *source) adoptionWarning(n Name, p *progress) string {
	if p == nil || !p.Adopted || !p.Unread {
		return ""
	}
	return fmt.Sprintf("table %q: the connector began without offsets or a snapshot on an existing slot, so it skips what was read from "+
		"that before, as after a restore: run %s (--dismiss only clears this warning)", n, s.command(n.String()))
}
