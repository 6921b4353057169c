package sitetest

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// Committed is a mirror.Groups whose groups have no members. The zero value has no group.
type Committed struct {
	groups atomic.Pointer[map[string]mirror.Group]
}

var _ mirror.Groups = (*Committed)(nil)

func (c *Committed) all() map[string]mirror.Group {
	if all := c.groups.Load(); all != nil {
		return *all
	}
	return nil
}

func (c *Committed) change(edit func(map[string]mirror.Group)) {
	for {
		before, after := c.groups.Load(), map[string]mirror.Group{}
		if before != nil {
			maps.Copy(after, *before)
		}
		if edit(after); c.groups.CompareAndSwap(before, &after) {
			return
		}
	}
}

// Commit sets an offset, as a consumer would.
func (c *Committed) Commit(group string, share bool, o mirror.GroupOffset) {
	c.change(func(all map[string]mirror.Group) {
		others := slices.DeleteFunc(slices.Clone(all[group].Offsets), func(was mirror.GroupOffset) bool {
			return was.Topic == o.Topic && was.Partition == o.Partition
		})
		all[group] = mirror.Group{Name: group, Share: share, Offsets: append(others, o)}
	})
}

// Delete deletes a group.
func (c *Committed) Delete(group string) {
	c.change(func(all map[string]mirror.Group) { delete(all, group) })
}

// List implements mirror.Groups.
func (c *Committed) List(context.Context) ([]string, error) {
	return slices.Sorted(maps.Keys(c.all())), nil
}

// Describe implements mirror.Groups.
func (c *Committed) Describe(_ context.Context, names []string) (found []mirror.Group) {
	for _, name := range names {
		g := c.all()[name]
		g.Name, g.Offsets = name, slices.Clone(g.Offsets)
		found = append(found, g)
	}
	return found
}

// Copy implements mirror.Groups. It replaces any offset.
func (c *Committed) Copy(_ context.Context, groups []mirror.GroupCopy) []error {
	for _, g := range groups {
		for _, o := range g.Offsets {
			c.Commit(g.Name, g.Share, mirror.GroupOffset{Topic: o.Topic, Partition: o.Number, Offset: o.Offset, Metadata: o.Metadata, Copied: true})
		}
	}
	return make([]error, len(groups))
}
