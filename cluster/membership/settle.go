package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/cluster/membership/founding"
	"github.com/millstream-io/millstream/proto/backoff"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// The defaults of Options.
const (
	DefaultPause   = 500 * time.Millisecond
	DefaultTimeout = 3 * time.Second
)

// maxSent is how often a newcomer is sent on to somebody else before it begins again.
const maxSent = 5

// Options say how a directory becomes a member. Directory has to be set, and with Join also Listener and Address.
type Options struct {
	Directory *Directory
	// Join has link addresses of members, "host:port": all that found the cluster together, or some of one that is
	// there. Only a new directory looks at it. Empty: it founds a cluster of one.
	Join []string
	// Address is where others reach the link of this member.
	Address string
	// Listener is that of the link to come, and stays open. Secret, Secrets and Versions are as in link.Options.
	Listener net.Listener
	Secret   []byte
	Secrets  *link.Secrets
	Versions link.Versions
	// LetIn lets others in, once Settle has returned. Nil lets nobody in.
	LetIn LetIn
	// Progress hears for whom the member waits, in a sentence, each time that it changes. It must not block. May be
	// nil.
	Progress func(string)
	Logger   *slog.Logger // nil drops what there is to say
	// Pause is how long a new member waits before it asks everybody again, and Timeout how long it gives them to
	// answer.
	Pause, Timeout time.Duration
}

// Standing is the place of a directory in its cluster.
type Standing struct {
	Identity
	Neighbours []Neighbour // the other members, as far as they are known before any metadata is read
	// Contact answers newcomers from now on: it is for link.Options.Contact.
	Contact peerv1.ContactServer
	// Met is how many members were there at one time, of Options.Join and this one; 0 where nobody was asked.
	Met int
}

// Settle returns the place of a directory in its cluster. One that belongs to a cluster has it, and one that is told to
// join nobody founds a cluster, both at once. A new one with a list waits, as long as it takes, until it can found a
// cluster together with the others or one lets it in. Errors: ctx has ended, with the reason of the wait; Options that
// are wrong; the member file cannot be written.
func Settle(ctx context.Context, o Options) (Standing, error) {
	join, err := listOf(o.Join)
	if err != nil {
		return Standing{}, err
	}
	c := &contact{d: o.Directory, join: join, versions: o.Versions, letIn: o.LetIn}
	met := 0
	if o.Directory.Identity().Cluster == "" {
		if len(join) == 0 {
			err = o.Directory.Found()
		} else {
			met, err = settle(ctx, o, c)
		}
	}
	if err != nil {
		return Standing{}, err
	}
	c.settled.Store(true)
	return Standing{o.Directory.Identity(), o.Directory.Neighbours(), c, met}, nil
}

// listOf brings a list into the form that all members compare.
func listOf(join []string) ([]string, error) {
	for _, a := range join {
		if _, _, err := net.SplitHostPort(a); err != nil || len(a) > maxNameBytes {
			return nil, fmt.Errorf("join %q: it is not host:port", a)
		}
	}
	if len(join) > maxAddresses {
		return nil, fmt.Errorf("join %d addresses: name %d at most", len(join), maxAddresses)
	}
	join = slices.Clone(join)
	slices.Sort(join)
	return slices.Compact(join), nil
}

// newcomer is a new member that looks for its cluster.
type newcomer struct {
	o     Options
	c     *contact
	porch *link.Porch
	met   int // see Standing

	told, before, logged string
}

func settle(ctx context.Context, o Options, c *contact) (met int, err error) {
	if o.Listener == nil || o.Address == "" {
		return 0, errors.New("join a cluster: the member has no link that others could reach")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Pause <= 0 {
		o.Pause = DefaultPause
	}
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
	if err := o.Directory.keep(); err != nil { // a directory that forgets its number would be let in twice
		return 0, err
	}
	porch, err := link.OpenPorch(link.PorchOptions{Listener: o.Listener, Secret: o.Secret, Secrets: o.Secrets, Contact: c, Logger: o.Logger})
	if err != nil {
		return 0, err
	}
	n := &newcomer{o: o, c: c, porch: porch}
	n.tell("asking " + strings.Join(c.join, ",") + " for a cluster")
	err = errors.Join(n.settle(ctx), porch.Close())
	return n.met, err
}

// settle goes round until the directory belongs to a cluster.
func (n *newcomer) settle(ctx context.Context) error {
	for {
		answers := n.meet(ctx)
		d := founding.Decide(n.o.Directory.ID(), answers)
		sees := founding.Sees(answers)
		n.c.sees.Store(&sees)
		n.met = max(n.met, countMet(n.o.Directory.ID(), sees))
		if ctx.Err() == nil {
			switch d.Do {
			case founding.Found:
				if err := n.o.Directory.Found(); err != nil {
					return err
				}
				n.o.Logger.Info("cluster founded", "cluster", n.o.Directory.Identity().Cluster, "members", n.c.join)
				return nil
			case founding.Join:
				id, others, err := n.ask(ctx, d)
				if err == nil {
					if err = n.o.Directory.Join(id, others); err == nil {
						n.o.Logger.Info("cluster joined", "cluster", id.Cluster, "node", uint64(id.Member))
					}
					return err
				}
				d.Why = fmt.Sprintf("waiting to be let into cluster %s: %v", d.Cluster, err)
			}
			n.tell(d.Why)
		}
		if backoff.Sleep(ctx, n.o.Pause) != nil {
			return fmt.Errorf("join a cluster: %w while %s", context.Cause(ctx), n.told)
		}
	}
}

// countMet counts this member and who has answered. Two addresses may lead to one member.
func countMet(self uint64, sees []uint64) int {
	met := slices.Compact(slices.Sorted(slices.Values(append([]uint64{self}, sees...))))
	return len(slices.DeleteFunc(met, func(directory uint64) bool { return directory == 0 }))
}

// tell says for whom the member waits. What passes at once is not worth a line in the log.
func (n *newcomer) tell(why string) {
	if why != n.told && n.o.Progress != nil {
		n.o.Progress(why)
	}
	n.before, n.told = n.told, why
	if n.told == n.before && n.told != n.logged {
		n.logged = why
		n.o.Logger.Warn("member belongs to no cluster yet", "err", why)
	}
}

// meet asks all addresses who is there, itself too.
func (n *newcomer) meet(ctx context.Context) []founding.Answer {
	answers := make([]founding.Answer, len(n.c.join))
	ctx, cancel := context.WithTimeout(ctx, n.o.Timeout)
	defer cancel()
	var asking sync.WaitGroup
	for i, address := range n.c.join {
		asking.Go(func() { answers[i] = n.meetOne(ctx, address) })
	}
	asking.Wait()
	return answers
}

func (n *newcomer) meetOne(ctx context.Context, address string) founding.Answer {
	var theirs *peerv1.Introduction
	err := n.porch.Ask(ctx, address, func(ctx context.Context, to peerv1.ContactClient) (err error) {
		theirs, err = to.Meet(ctx, n.c.introduction())
		return err
	})
	if err == nil {
		if err = n.c.judge(theirs); err != nil {
			err = fmt.Errorf("does not fit: %w", err)
		}
	}
	if errors.Is(err, link.ErrSilent) {
		n.o.Logger.Debug("address to join does not answer", "address", address, "err", err)
		err = link.ErrSilent
	}
	if err != nil {
		return founding.Answer{Address: address, Trouble: err.Error()}
	}
	return founding.Answer{
		Address: address, Directory: theirs.Directory, Cluster: theirs.Cluster, Join: theirs.Join, Sees: theirs.Sees,
	}
}

// ask asks the members that are known to be let in, and whom they name.
func (n *newcomer) ask(ctx context.Context, d founding.Decision) (Identity, []Neighbour, error) {
	var why error
	at := d.At
	for sent := 0; len(at) > 0; at = at[1:] {
		a, err := n.apply(ctx, at[0], d.Cluster)
		switch {
		case err != nil:
			why = fmt.Errorf("%s %w", at[0], err)
		case a.Ask == "":
			id := Identity{a.Cluster, record.MemberID(a.Member), record.ReplicaID(a.MetadataReplica)}
			var others []Neighbour
			for _, o := range a.Neighbours {
				others = append(others, Neighbour{record.MemberID(o.GetMember()), o.GetAddress()})
			}
			return id, others, nil
		case sent < maxSent:
			sent++
			why = fmt.Errorf("%s names %s to ask", at[0], a.Ask)
			at = slices.Insert(slices.Clone(at), 1, a.Ask)
		}
	}
	return Identity{}, nil, why
}

func (n *newcomer) apply(ctx context.Context, address, cluster string) (a *peerv1.Admission, err error) {
	ctx, cancel := context.WithTimeout(ctx, letInTimeout+n.o.Timeout)
	defer cancel()
	err = n.porch.Ask(ctx, address, func(ctx context.Context, to peerv1.ContactClient) (err error) {
		a, err = to.Join(ctx, &peerv1.Application{Who: n.c.introduction(), Cluster: cluster, Address: n.o.Address})
		return err
	})
	if err == nil && a.Ask == "" && (a.Cluster != cluster || a.Member == 0 || a.MetadataReplica == 0) {
		err = fmt.Errorf("answers with member %d of cluster %q, replica %d", a.Member, a.Cluster, a.MetadataReplica)
	}
	return a, err
}
