package worker

import (
	"context"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/topology/connect"
)

// API is the interface of a Worker for gateways. All calls block, and work on any node. A Who without a Principal needs no
// permission.
//
// Errors are *fault.Error, and contain no secret. Every call may return:
//   - fault.ResourceNotFound: no such connector, task, plugin or logger; or a connector that Who may not see.
//   - fault.ClusterDenied and the other errors of the authorizer, fault.Closing, fault.RequestTimedOut.
//
// Calls that take settings may also return fault.InvalidConfig with all problems, and fault.PolicyViolation for a limit.
type API interface {
	// List returns the connectors that the caller may see, ordered by name.
	List(ctx context.Context, who caller.Who, withInfo, withStatus bool) ([]report.Listed, error)
	// Create does not contact the external system; Validate does. Error for a name that is taken: fault.TopicAlreadyExists.
	Create(ctx context.Context, who caller.Who, c report.Create) (report.Info, error)
	Get(ctx context.Context, who caller.Who, name string) (report.Info, error)
	// Put creates a connector, or replaces its settings.
	Put(ctx context.Context, who caller.Who, name string, config map[string]string) (info report.Info, created bool, err error)
	// Patch changes some settings; nil removes one.
	Patch(ctx context.Context, who caller.Who, name string, patch map[string]*string) (report.Info, error)
	// Delete removes a connector. Unless keepPositions is set, it also deletes the connector's offsets, here and in the external
	// system.
	Delete(ctx context.Context, who caller.Who, name string, keepPositions bool) (report.Deleted, error)

	Status(ctx context.Context, who caller.Who, name string) (report.Status, error)
	Tasks(ctx context.Context, who caller.Who, name string) ([]report.Task, error)
	TaskStatus(ctx context.Context, who caller.Who, name string, task int) (report.TaskState, error)

	// Pause, Resume and Stop return when the desired state is stored. The tasks follow shortly.
	Pause(ctx context.Context, who caller.Who, name string) error
	Resume(ctx context.Context, who caller.Who, name string) error
	Stop(ctx context.Context, who caller.Who, name string) error
	// Restart returns the status, in which the affected tasks are report.Restarting.
	Restart(ctx context.Context, who caller.Who, name string, r report.Restart) (report.Status, error)
	RestartTask(ctx context.Context, who caller.Who, name string, task int) error

	Topics(ctx context.Context, who caller.Who, name string) (report.Topics, error)
	ResetTopics(ctx context.Context, who caller.Who, name string) error

	Offsets(ctx context.Context, who caller.Who, name string) (report.Offsets, error)
	// AlterOffsets and ResetOffsets return a message for the user (KIP-875). Error if the connector is not stopped:
	// fault.InvalidRequest.
	AlterOffsets(ctx context.Context, who caller.Who, name string, o report.Offsets) (message string, err error)
	ResetOffsets(ctx context.Context, who caller.Who, name string) (message string, err error)

	// Plugins lists sources and sinks, and unless connectorsOnly also converters and transforms.
	Plugins(ctx context.Context, who caller.Who, connectorsOnly bool) ([]report.Plugin, error)
	// Keys describes the settings of a plugin. For a source or a sink, the list starts with the settings that all connectors
	// have.
	Keys(ctx context.Context, who caller.Who, plugin string) ([]report.Key, error)
	// Validate checks settings, and contacts the external system if they are valid. Problems are in the result, not in the error.
	Validate(ctx context.Context, who caller.Who, plugin string, config map[string]string) (report.Validation, error)
	// Preview reads some records (0: five), runs the transforms, and writes nothing.
	Preview(ctx context.Context, who caller.Who, plugin string, config map[string]string, records int) (report.Preview, error)

	// Loggers lists the loggers of this node: "root", which stands for all connectors, and the connectors with a level of their
	// own.
	Loggers(ctx context.Context, who caller.Who) (map[string]report.Level, error)
	Logger(ctx context.Context, who caller.Who, name string) (report.Level, error)
	// SetLevel takes Kafka Connect's level names, and returns the loggers that it has changed (KIP-495).
	SetLevel(ctx context.Context, who caller.Who, name, level string) ([]string, error)

	// Receive takes a request to the webhook of a connector, and returns when its records are durable. The plugin authenticates
	// the request, not the node. Errors: fault.AuthenticationFailed; fault.InvalidRecord for what the plugin, a transform or a
	// converter rejects; fault.TaskNotRunning while the connector does not run; fault.ResourceNotFound also for a connector that
	// has no webhook.
	Receive(ctx context.Context, name string, r connect.Request) (records int, err error)
}
