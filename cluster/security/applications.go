package security

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// application is what stands for one in rules: the topic "APP-". So the rule for that prefix, which covers its own topics, covers it
// too. Who may describe an application sees its whole shape, with the names of the topics that it reads and writes.
func application(name string) access.Resource { return topicNamed(name + "-") }

// changelog stands for a store, whether it has that topic or not.
func changelog(t query.Target) access.Resource {
	return topicNamed(t.App + "-" + t.Store + "-changelog")
}

// ListApps lists those on which who has Describe.
func (g *Guard) ListApps(who broker.Who) []app.Listing {
	a := g.asker(who)
	if a.out != nil {
		return nil
	}
	return only(g.port.ListApps(who), func(l app.Listing) bool { return a.may(access.Describe, application(l.Name)) })
}

// Apps tells of those on which who has Describe.
func (g *Guard) Apps(who broker.Who) []app.Report {
	a := g.asker(who)
	if a.out != nil {
		return []app.Report{}
	}
	return only(g.port.Apps(who), func(r app.Report) bool { return a.may(access.Describe, application(r.Name)) })
}

// App takes Describe on the application.
func (g *Guard) App(who broker.Who, name string) (app.Report, error) {
	if err := g.asker(who).need(access.Describe, application(name)); err != nil {
		return app.Report{}, err
	}
	return g.port.App(who, name)
}

// DescribeApp takes Describe on the application.
func (g *Guard) DescribeApp(ctx context.Context, who broker.Who, name string, countRows bool) (app.Description, error) {
	if err := g.asker(who).need(access.Describe, application(name)); err != nil {
		return app.Description{}, err
	}
	return g.port.DescribeApp(ctx, who, name, countRows)
}

// DrawApp takes Describe on the application.
func (g *Guard) DrawApp(who broker.Who, name, form string) (string, error) {
	if err := g.asker(who).need(access.Describe, application(name)); err != nil {
		return "", err
	}
	return g.port.DrawApp(who, name, form)
}

// PauseApp takes Alter on the application.
func (g *Guard) PauseApp(ctx context.Context, who broker.Who, name string, paused bool) error {
	a := g.asker(who)
	if err := a.need(access.Alter, application(name)); err != nil {
		return err
	}
	err, operation := g.port.PauseApp(ctx, who, name, paused), "resume application"
	if paused {
		operation = "pause application"
	}
	a.changed(change{operation, "application", name, ""}, err)
	return err
}

// needPositions is what it takes to move the positions of an application. They are those of the group of its name, which may as
// well be one of consumers.
func (a asker) needPositions(name string) error {
	if err := a.need(access.Alter, application(name)); err != nil {
		return err
	}
	return a.need(access.Read, groupNamed(name))
}

// needReset adds Delete on the application and on each topic that would go.
func (a asker) needReset(name string) error {
	if err := a.needPositions(name); err != nil {
		return err
	}
	own := application(name)
	if err := a.need(access.Delete, own); err != nil {
		return err
	}
	for topic := range a.table.Topics {
		goes := strings.HasPrefix(topic, own.Name) && (strings.HasSuffix(topic, "-changelog") || strings.HasSuffix(topic, "-repartition"))
		if goes && !a.may(access.Delete, topicNamed(topic)) {
			return a.forbid(access.Delete, own, fmt.Sprintf("user %q may not delete all topics of application %.300q", a.who.Principal.Name, name),
				fmt.Sprintf("it takes a rule for the prefix %.300q, and none that denies one of them", own.Name))
		}
	}
	return nil
}

// ResetApp takes Alter and Delete on the application, Delete on its topics, and Read on the group of its name.
func (g *Guard) ResetApp(ctx context.Context, who broker.Who, name string, execute bool) (app.Reset, error) {
	a := g.asker(who)
	if err := a.needReset(name); err != nil {
		return app.Reset{}, err
	}
	r, err := g.port.ResetApp(ctx, who, name, execute)
	if execute {
		a.changed(change{"reset application", "application", name, strings.Join(r.Topics, " ")}, err)
	}
	r.Offsets = only(r.Offsets, func(o app.Offset) bool { return a.sees(o.Topic) })
	return r, err
}

// WipeRows takes what ResetApp does.
func (g *Guard) WipeRows(who broker.Who, name string, execute bool) ([]string, error) {
	a := g.asker(who)
	if err := a.needReset(name); err != nil {
		return nil, err
	}
	tasks, err := g.port.WipeRows(who, name, execute)
	if execute {
		a.changed(change{"wipe rows", "application", name, strings.Join(tasks, " ")}, err)
	}
	return tasks, err
}

// SkipRecord takes Alter on the application, and Read on the group of its name and on the topic: the record is copied to another.
func (g *Guard) SkipRecord(
	ctx context.Context, who broker.Who, name, topic string, p record.Partition, at record.Offset, execute bool,
) (app.Skip, error) {
	a := g.asker(who)
	err := a.needPositions(name)
	if err == nil {
		err = a.need(access.Read, topicNamed(topic))
	}
	if err != nil {
		return app.Skip{}, err
	}
	s, err := g.port.SkipRecord(ctx, who, name, topic, p, at, execute)
	if execute {
		a.changed(change{"skip record", "application", name, fmt.Sprintf("%s/%d, offset %d", topic, p, at)}, err)
	}
	return s, err
}

// QueryRow takes Read on the store's changelog.
func (g *Guard) QueryRow(ctx context.Context, who broker.Who, get query.Get) (query.Got, error) {
	if err := g.asker(who).need(access.Read, changelog(get.Target)); err != nil {
		return query.Got{}, err
	}
	return g.port.QueryRow(ctx, who, get)
}

// QueryRows takes Read on the store's changelog. All are refused if one is: the port may take the target of one for that of all.
func (g *Guard) QueryRows(ctx context.Context, who broker.Who, gets []query.Get) iter.Seq[[]query.Answer] {
	a := g.asker(who)
	err := a.loggedIn(access.Topic)
	for i := 0; err == nil && i < len(gets); i++ {
		if i == 0 || gets[i].Target != gets[i-1].Target {
			err = a.need(access.Read, changelog(gets[i].Target))
		}
	}
	if err == nil {
		return g.port.QueryRows(ctx, who, gets)
	}
	answers := make([]query.Answer, len(gets))
	for i := range answers {
		answers[i] = query.Answer{Index: i, Err: err}
	}
	return slices.Chunk(answers, query.MaxGets)
}

// QueryPage takes Read on the store's changelog.
func (g *Guard) QueryPage(ctx context.Context, who broker.Who, s query.Scan) (query.Page, error) {
	if err := g.asker(who).need(access.Read, changelog(s.Target)); err != nil {
		return query.Page{}, err
	}
	return g.port.QueryPage(ctx, who, s)
}
