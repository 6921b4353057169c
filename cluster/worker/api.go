package worker

import (
	"context"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/topology/connect"
)

// API is what doors ask of a Worker. All calls block, and may be made at any member. A Who without a Principal needs no right.
//
// Errors are *fault.Error, and show no secret. Of every call:
//   - fault.ResourceNotFound: no such connector, task, plugin or logger; or a connector that Who may not see.
//   - fault.ClusterDenied and the other refusals of the guard, fault.Closing, fault.RequestTimedOut.
//
// Of those that take settings: fault.InvalidConfig with all problems, fault.PolicyViolation for a limit.
type API interface {
	// List has the connectors that who may see, by name.
	List(ctx context.Context, who caller.Who, withInfo, withStatus bool) ([]report.Listed, error)
	// Create does not try the other side: Validate does. Error for a name that is taken: fault.TopicAlreadyExists.
	Create(ctx context.Context, who caller.Who, c report.Create) (report.Info, error)
	Get(ctx context.Context, who caller.Who, name string) (report.Info, error)
	// Put makes a connector, or replaces its settings.
	Put(ctx context.Context, who caller.Who, name string, config map[string]string) (info report.Info, created bool, err error)
	// Patch changes some settings; nil removes one.
	Patch(ctx context.Context, who caller.Who, name string, patch map[string]*string) (report.Info, error)
	// Delete ends a connector. Unless its positions are kept, they are forgotten here and on the other side.
	Delete(ctx context.Context, who caller.Who, name string, keepPositions bool) (report.Deleted, error)

	Status(ctx context.Context, who caller.Who, name string) (report.Status, error)
	Tasks(ctx context.Context, who caller.Who, name string) ([]report.Task, error)
	TaskStatus(ctx context.Context, who caller.Who, name string, task int) (report.TaskState, error)

	// Pause, Resume and Stop return when the wish is stored; tasks follow.
	Pause(ctx context.Context, who caller.Who, name string) error
	Resume(ctx context.Context, who caller.Who, name string) error
	Stop(ctx context.Context, who caller.Who, name string) error
	// Restart answers with the status, in which what begins anew is report.Restarting.
	Restart(ctx context.Context, who caller.Who, name string, r report.Restart) (report.Status, error)
	RestartTask(ctx context.Context, who caller.Who, name string, task int) error

	Topics(ctx context.Context, who caller.Who, name string) (report.Topics, error)
	ResetTopics(ctx context.Context, who caller.Who, name string) error

	Offsets(ctx context.Context, who caller.Who, name string) (report.Offsets, error)
	// AlterOffsets and ResetOffsets answer with a sentence. Error where the connector is not stopped: fault.InvalidRequest.
	AlterOffsets(ctx context.Context, who caller.Who, name string, o report.Offsets) (message string, err error)
	ResetOffsets(ctx context.Context, who caller.Who, name string) (message string, err error)

	// Plugins lists sources and sinks, and unless connectorsOnly also converters and transforms.
	Plugins(ctx context.Context, who caller.Who, connectorsOnly bool) ([]report.Plugin, error)
	// Keys are the settings of one of those. Those of a source or a sink begin with what all connectors have.
	Keys(ctx context.Context, who caller.Who, plugin string) ([]report.Key, error)
	// Validate looks at settings, and tries the other side if they are in order. Problems are in the answer, not in the error.
	Validate(ctx context.Context, who caller.Who, plugin string, config map[string]string) (report.Validation, error)
	// Preview reads some records (0: five), runs the transforms, and writes nothing.
	Preview(ctx context.Context, who caller.Who, plugin string, config map[string]string, records int) (report.Preview, error)

	// Loggers are "root", which stands for all connectors, and the connectors that have a level of their own, on this member.
	Loggers(ctx context.Context, who caller.Who) (map[string]report.Level, error)
	Logger(ctx context.Context, who caller.Who, name string) (report.Level, error)
	// SetLevel takes Kafka Connect's names of levels, and answers with the loggers that it has changed.
	SetLevel(ctx context.Context, who caller.Who, name, level string) ([]string, error)

	// Receive takes a request to the webhook of a connector, and returns when its records are durable. It needs no login: the
	// plugin decides. Errors: fault.AuthenticationFailed; fault.InvalidRecord for what the plugin, a transform or a converter
	// refuses; fault.TaskNotRunning while the connector does not run; fault.ResourceNotFound also for one that has no webhook.
	Receive(ctx context.Context, name string, r connect.Request) (records int, err error)
}
