package permit

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/access"
)

// Admin is the user whose password is in the configuration of a node, and never in the table.
const Admin = "admin"

// User is a principal with a password. It is immutable.
type User struct {
	Name        string
	Life        uint64              // incarnation: not 0, and different when the name is recreated
	Credentials []access.Credential // at least one, ascending by mechanism
}

// Credential returns the user's credential of a mechanism. u may be nil.
func (u *User) Credential(m access.Mechanism) (access.Credential, bool) {
	if u != nil {
		for _, c := range u.Credentials {
			if c.Mechanism == m {
				return c, true
			}
		}
	}
	return access.Credential{}, false
}

// User returns the user of that name, nil where there is none.
func (t *Table) User(name string) *User {
	if t == nil {
		return nil
	}
	return getIn(t.users, shardOf(name), name)
}

// Users returns all users, ascending by name.
func (t *Table) Users() []*User {
	if t == nil {
		return nil
	}
	return slices.SortedFunc(valuesIn(t.users), func(a, b *User) int { return cmp.Compare(a.Name, b.Name) })
}

func (d *draft) changeUser(c access.UserChange, incarnation uint64) {
	was, is := d.User(c.Name), &User{Name: c.Name, Life: incarnation}
	var before []access.Credential
	if was != nil {
		is.Life, before = was.Life, was.Credentials
	}
	is.Credentials = slices.DeleteFunc(slices.Clone(before), func(have access.Credential) bool {
		return slices.Contains(c.Remove, have.Mechanism)
	})
	for _, set := range c.Set {
		i, found := slices.BinarySearchFunc(is.Credentials, set, func(a, b access.Credential) int {
			return cmp.Compare(a.Mechanism, b.Mechanism)
		})
		if found {
			is.Credentials[i] = set
		} else {
			is.Credentials = slices.Insert(is.Credentials, i, set)
		}
	}
	if slices.EqualFunc(before, is.Credentials, sameCredential) {
		return
	}
	d.bytes += userBytes(c.Name, is.Credentials) - userBytes(c.Name, before)
	if len(is.Credentials) == 0 {
		is = nil
	}
	putIn(&d.users, d.shared.users, shardOf(c.Name), c.Name, is)
}

func sameCredential(a, b access.Credential) bool {
	return a.Mechanism == b.Mechanism && a.Iterations == b.Iterations && bytes.Equal(a.Salt, b.Salt) &&
		bytes.Equal(a.StoredKey, b.StoredKey) && bytes.Equal(a.ServerKey, b.ServerKey)
}
