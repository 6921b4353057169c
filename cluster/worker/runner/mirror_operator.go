package runner

import (
	"context"
	"fmt"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// Operate runs one request on a new instance of a mirror's plugin, and closes that. It converts a panic to an error, and reads no
// producer and no epoch.
func Operate(ctx context.Context, l Attempt, request func(context.Context, mirror.Operator) error) error {
	s := newTaskEnv(l)
	memory := l.Memory.Account(s.name)
	defer memory.Release()
	s.Task.Hold = memory.Hold
	s.Task.Cluster = MirrorCluster(s.Attempt)
	return s.guarded(func() error {
		plugin := s.Plugin.Source(s.Task)
		defer s.closePlugin(plugin.Close)
		operator, ok := plugin.(mirror.Operator)
		if !ok {
			return fmt.Errorf("the plugin %s of this node takes no requests", s.Plugin.Name)
		}
		return request(ctx, operator)
	})
}
