package meta

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// CheckOffer rejects a host's heartbeat that could not be stored in the table. Errors: fault.InvalidRequest for a bad name or too
// many tasks, fault.InvalidReplicaAssignment for an unknown node, those of Readable.
func CheckOffer(t *placement.Table, o placement.Offer) error {
	if err := config.CheckName(o.App); err != nil {
		return fault.New(fault.InvalidRequest, "application name: %w", err)
	}
	tasks := 0
	for _, s := range o.Subs {
		tasks += s.Tasks
		if s.Tasks < 0 || tasks > placement.MaxPartitions {
			return fault.New(fault.InvalidRequest, "application %s has %d tasks, not 0 to %d", o.App, tasks, placement.MaxPartitions).
				WithHint("give its inputs fewer partitions")
		}
	}
	if t.Members[o.Member] == nil {
		return unknownMember(o.Member)
	}
	return Readable(t, Command{&diskv1.MetadataCommand{Version: versionOfHosts}})
}

// ChangeApp builds the command that stores the result of placement.PlanTasks for t; there is none if the table has it already.
func (p Policy) ChangeApp(t *placement.Table, is *placement.App) Command {
	was := t.App(is.Name)
	c := &diskv1.ChangeApp{App: is.Name, After: was.Revision, Hosting: storedHosting(is)}
	both := maps.Clone(is.Tasks)
	maps.Copy(both, was.Tasks)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		if is.Tasks[name] != was.Tasks[name] || !slices.Equal(is.Standbys[name], was.Standbys[name]) {
			c.Tasks = append(c.Tasks, storedTask(is, name))
		}
	}
	if len(c.Tasks) == 0 && proto.Equal(c.Hosting, storedHosting(was)) {
		return Command{}
	}
	return Command{&diskv1.MetadataCommand{Version: versionOfHosts, Change: &diskv1.MetadataCommand_ChangeApp{ChangeApp: c}}}
}

// PauseApp pauses or resumes an application on its hosts. Error, also when it is applied: fault.UnknownApp.
func (p Policy) PauseApp(app string, paused bool) (Command, error) {
	if app == "" {
		return Command{}, notHosted(app)
	}
	return Command{&diskv1.MetadataCommand{Version: versionOfHosts, Change: &diskv1.MetadataCommand_PauseApp{
		PauseApp: &diskv1.PauseApp{App: app, Paused: paused},
	}}}, nil
}

func notHosted(app string) error {
	return fault.New(fault.UnknownApp, "no node runs application %q", app).WithHint("check the name with a listing of applications")
}

func wellFormedApp(c *diskv1.ChangeApp) bool {
	last := ""
	for _, t := range c.GetTasks() {
		if t.GetName() <= last {
			return false
		}
		last = t.Name
	}
	return c.GetApp() != ""
}

func (m *Machine) changeApp(c *diskv1.ChangeApp) error {
	was := m.table.App(c.App)
	stale := was.Revision != c.After
	for _, t := range c.Tasks {
		on, at := record.MemberID(t.MemberId), was.Tasks[t.Name]
		if on != 0 && m.table.Members[on] == nil {
			return unknownMember(on)
		}
		stale = stale || t.Epoch != 0 && (t.Epoch != at.Epoch || on != at.Member) // a task attempt never changes its node
	}
	if stale {
		return fault.New(fault.NotController, "application %s has changed since this was planned", c.App).WithHint("plan again")
	}
	m.epochs[c.App]++
	is := hostedApp(c.App, m.epochs[c.App], c.Hosting)
	if len(is.Hosts) == 0 {
		delete(m.editApps().Apps, c.App)
		return nil
	}
	maps.Copy(is.Tasks, was.Tasks)
	maps.Copy(is.Standbys, was.Standbys)
	for _, t := range c.Tasks {
		delete(is.Tasks, t.Name)
		delete(is.Standbys, t.Name)
		if t.MemberId == 0 {
			continue
		}
		if t.Epoch == 0 {
			m.takeTaskProducer(c.App, t.Name)
		}
		m.putTask(is, t, cmp.Or(t.Epoch, is.Revision))
	}
	m.editApps().Apps[c.App] = is
	return nil
}

func (m *Machine) pauseApp(c *diskv1.PauseApp) error {
	is := *m.table.App(c.App)
	if len(is.Hosts) == 0 {
		return notHosted(c.App)
	}
	if is.Paused != c.Paused {
		m.epochs[c.App]++
		is.Paused, is.Revision = c.Paused, m.epochs[c.App]
		m.editApps().Apps[c.App] = &is
	}
	return nil
}

// hostedApp is an application without its tasks.
func hostedApp(name string, revision uint64, s *diskv1.AppHosting) *placement.App {
	a := &placement.App{Name: name, Tasks: map[string]placement.Task{}}
	if len(s.GetHosts()) == 0 {
		return a
	}
	a.Revision, a.Paused = revision, s.Paused
	a.Hosts, a.Standbys = map[record.MemberID]placement.Host{}, map[string][]record.MemberID{}
	for _, h := range s.Hosts {
		a.Hosts[record.MemberID(h.MemberId)] = placement.Host{
			Run: h.Run, Fingerprint: h.Fingerprint, Workers: int(h.Workers), Standbys: int(h.Standbys), Leaving: h.Leaving,
		}
	}
	for _, sub := range s.Subs {
		is := placement.Sub{Tasks: int(sub.Tasks), Inputs: sub.Inputs}
		for _, store := range sub.Stores {
			is.Stores = append(is.Stores, placement.Store{Name: store.Name, Form: store.Form, Logged: store.Logged, Feeds: store.Feeds})
		}
		a.Subs = append(a.Subs, is)
	}
	return a
}

func storedHosting(a *placement.App) *diskv1.AppHosting {
	if len(a.Hosts) == 0 {
		return nil
	}
	s := &diskv1.AppHosting{Paused: a.Paused}
	for _, m := range slices.Sorted(maps.Keys(a.Hosts)) {
		h := a.Hosts[m]
		s.Hosts = append(s.Hosts, &diskv1.AppHost{
			MemberId: uint64(m), Run: h.Run, Fingerprint: h.Fingerprint, Workers: int32(h.Workers), Standbys: int32(h.Standbys),
			Leaving: h.Leaving,
		})
	}
	for _, sub := range a.Subs {
		is := &diskv1.AppSub{Tasks: int32(sub.Tasks), Inputs: sub.Inputs}
		for _, store := range sub.Stores {
			is.Stores = append(is.Stores, &diskv1.AppStore{Name: store.Name, Form: store.Form, Logged: store.Logged, Feeds: store.Feeds})
		}
		s.Subs = append(s.Subs, is)
	}
	return s
}

// putTask adds a task to an application that is not published yet.
func (m *Machine) putTask(a *placement.App, t *diskv1.StoredTask, epoch uint64) {
	a.Tasks[t.Name] = placement.Task{
		Member: record.MemberID(t.MemberId), Epoch: epoch, Producer: m.producers[a.Name][t.Name],
		From: record.MemberID(t.From), Why: placement.Reason(t.Why), Next: record.MemberID(t.Next), Release: t.Release,
		Crashes: int(t.Crashes),
	}
	for _, on := range t.Standbys {
		if _, hosts := a.Hosts[record.MemberID(on)]; hosts {
			a.Standbys[t.Name] = append(a.Standbys[t.Name], record.MemberID(on))
		}
	}
}

func storedTask(a *placement.App, name string) *diskv1.StoredTask {
	t := a.Tasks[name]
	s := &diskv1.StoredTask{
		Name: name, MemberId: uint64(t.Member), Epoch: t.Epoch, From: uint64(t.From), Why: string(t.Why), Next: uint64(t.Next),
		Release: t.Release, Crashes: int32(t.Crashes),
	}
	for _, on := range a.Standbys[name] {
		s.Standbys = append(s.Standbys, uint64(on))
	}
	return s
}
