package peers

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/actors/leaders"
	"github.com/millstream-io/millstream/actors/plain"
	"github.com/millstream-io/millstream/cluster/internal/relay"
	"github.com/millstream-io/millstream/cluster/internal/workerapps/dispatch"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/partition"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
)

// Codecs lists the messages that actors of two nodes exchange. A number stands for one type for ever: 23 and 24 are retired.
// Field names are wire format; cluster/testdata/promised_messages.txt pins them.
func Codecs(now func() time.Time) []actors.Codec {
	return slices.Concat(relay.Codecs(now), connector.Codecs(now), fanout.Codecs(now), dispatch.Codecs(now), []actors.Codec{
		plain.Message[partition.Dismissed](1, now),
		plain.Message[partition.ChangeMembers](2, now),
		plain.Message[partition.Reply](3, now),

		plain.Message[leaders.Told](4, now),
		plain.Message[partition.TransferLeader](5, now),

		routerCodec(6),

		plain.Message[controller.Done](10, now),
		plain.Message[controller.RegisterMember](11, now),
		plain.Message[controller.InitCluster](12, now),
		plain.Message[controller.CreateTopics](13, now),
		plain.Message[controller.TopicsCreated](14, now),
		plain.Message[controller.DeleteTopics](15, now),
		plain.Message[controller.TopicsDeleted](16, now),
		plain.Message[controller.CreatePartitions](17, now),
		plain.Message[controller.PartitionsCreated](18, now),
		plain.Message[controller.AlterTopics](19, now),
		plain.Message[controller.TopicsAltered](20, now),
		plain.Message[controller.AllocateProducerID](21, now),
		plain.Message[controller.ProducerIDAllocated](22, now),
		plain.Message[controller.RemoveTasks](25, now),
		plain.Message[controller.JoinCluster](26, now),
		plain.Message[controller.Joined](27, now),
		plain.Message[controller.Here](28, now),
		plain.Message[controller.ListMembers](29, now),
		plain.Message[controller.MembersListed](30, now),
		plain.Message[controller.AlterReplicas](31, now),
		plain.Message[controller.ReplicasAltered](32, now),
		plain.Message[controller.RenewReplica](33, now),
		plain.Message[controller.ReplaceMember](34, now),
		plain.Message[controller.OfferTasks](35, now),
		plain.Message[controller.OfferHeard](36, now),
		plain.Message[controller.PauseApp](37, now),
		plain.Message[controller.HoldApp](38, now),
		plain.Message[controller.ChangeAccess](39, now),
		plain.Message[controller.AccessChanged](40, now),
		plain.Message[controller.ChangeDefinitions](41, now),
		plain.Message[controller.DefinitionsChanged](42, now),
		plain.Message[controller.Probe](43, now),
		plain.Message[controller.Probed](44, now),
		plain.Message[controller.ChangeMember](45, now),
		plain.Message[controller.MemberChanged](46, now),
		plain.Message[controller.Reassign](47, now),
		plain.Message[controller.PinLeader](48, now),
		plain.Message[controller.AlterBalancer](49, now),
		plain.Message[controller.DescribeBalancer](70, now),
		plain.Message[controller.BalancerDescribed](71, now),
		plain.Message[controller.RecoverPartition](72, now),
		plain.Message[controller.AlterSettings](79, now),

		actors.Protobuf[peerv1.Heartbeat](73),
	})
}
