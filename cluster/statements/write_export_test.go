package statements

import "github.com/millstream-io/millstream/cluster/broker"

// PortOf is for tests with writers of their own.
func PortOf(e *Engine) broker.Port { return e.ports.Port }
