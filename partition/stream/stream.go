package stream

import (
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// Config is what one life of a stream begins with.
type Config struct {
	Name     string // for errors: "orders/0"
	Settings Settings
	Cache    func() (state.StateDB, error)
}

// Core is one life of a stream.
type Core struct{ name string }

// New makes a core.
func New(cfg Config) *Core { return &Core{cfg.Name} }

// Step takes what has happened and says what must happen.
func (c *Core) Step(time.Time, ...Input) Effects {
	return Effects{Stop: fault.New(fault.UnsupportedVersion, "%s is not served as a stream", c.name)}
}

// Close gives the cache up.
func (c *Core) Close() {}
