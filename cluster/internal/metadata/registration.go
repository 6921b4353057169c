package metadata

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/proto/fault"
)

// MinSafeNodes is the smallest cluster that survives the loss of a node.
const MinSafeNodes = 3

// foundersWarnAfter is how long a start waits for the other founding nodes before it logs a warning.
const foundersWarnAfter = 5 * time.Second

// AwaitFounders delays the first start of a node that has met two others until the cluster can lose any of them. The founding
// node is alone at first: a topic created then would keep one replica, and no node could succeed it as the controller.
// met is how many founding nodes it has met, join has their addresses, and reached hears the stage of the start.
func (s *Service) AwaitFounders(ctx context.Context, met int, join []string, reached func(stage string)) error {
	if met < MinSafeNodes {
		return nil
	}
	const stage = "waiting until three nodes keep the metadata"
	members := strings.Join(join, ",")
	reached(stage + ": " + members)
	slow := time.AfterFunc(foundersWarnAfter, func() { s.c.Logger.Warn(stage, "members", members) })
	defer slow.Stop()
	return s.Retry(ctx, func() error {
		v := s.c.Directory.MetadataReplica().View()
		if v != nil && len(v.Voters) >= MinSafeNodes && v.VotersSettled {
			return nil
		}
		return fault.New(fault.LeaderNotAvailable, stage).WithHint("check that all of these are running: %s", members)
	})
}

// Register names the cluster if it is new, and registers this node. It returns when the local table has that, or has given up on it.
func (s *Service) Register(ctx context.Context, id membership.Identity, node func(deadline time.Time) controller.RegisterMember) error {
	ask := func(request func(deadline time.Time) any) error {
		return s.Retry(ctx, func() error { return s.AskController(ctx, request) })
	}
	initCluster := func(d time.Time) any {
		return controller.InitCluster{ClusterID: id.Cluster, Metadata: id.Metadata, Deadline: d}
	}
	if err := ask(initCluster); err != nil {
		return fmt.Errorf("name the cluster: %w", err)
	}
	if err := s.storeRequestedHold(ctx); err != nil {
		return err
	}
	if err := ask(func(d time.Time) any { return node(d) }); err != nil {
		return fmt.Errorf("register the node: %w", err)
	}
	// Clients come as soon as the start is over: they must find what there is.
	_, err := broker.Await(ctx, func(done func(bool)) { s.CatchUp(own.Deadline(ctx, s.c.Now), done) })
	return err
}

// Admit asks the controller to add a joining node. It implements membership.Options.LetIn.
func (s *Service) Admit(ctx context.Context, who membership.Newcomer) (membership.Admission, error) {
	request := controller.JoinCluster{
		Directory: who.Directory, Link: who.Address, Newest: who.Versions.Newest, Deadline: own.Deadline(ctx, s.c.Now),
	}
	joined, err := broker.AwaitResult(ctx, func(done func(controller.Joined, error)) {
		broker.AskController(s.c.Directory, request.Deadline, request, done)
	})
	if err != nil {
		return membership.Admission{}, err
	}
	out := membership.Admission{Member: joined.Member, Metadata: joined.Metadata}
	for _, is := range s.c.Table.Load().MembersByID() {
		if is.Link != "" && is.ID != joined.Member {
			out.Neighbours = append(out.Neighbours, membership.Neighbour{Member: is.ID, Address: is.Link})
		}
	}
	return out, nil
}
