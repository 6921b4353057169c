//go:build integration && linux

package matrix

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

var _ = addEvent(event{
	name: "revoked-acl", title: "A user loses its ACLs", group: changes,
	effect: "Its requests are denied, also on open connections.", remedy: "`millstream acl allow`; `acl why` prints the command.",
	meanwhile: func(c *cell) error {
		if c.hasOwnTruth() { // its sender writes to another system
			return nil
		}
		return c.isTold(`^sender: .*(authoriz|allow|denied|permission|no response from stream)`) // NATS denies a publish on the side
	},
	begin: func(w *world) func() {
		kafka, err := w.admin.kafka()
		check(w.t, err)
		defer kafka.Close()
		all := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Operations(kadm.OpAny)
		check(w.t, retry(w.ctx, func() error {
			_, err := kadm.NewClient(kafka).DeleteACLs(w.ctx, all)
			return err
		}))
		w.awaitLoad(4)
		w.awaitReactions()
		return func() {
			w.each((*cell).allowAsAdvised)
			check(w.t, w.grant(w.cells))
		}
	},
})

// allowAsAdvised types the command that `acl why` prints for one of the row's ACLs.
func (c *cell) allowAsAdvised() error {
	admin, why := c.place.admin, []string{"acl", "why", c.place.name, "write", c.inputs()[0]}
	return retry(c.place.ctx, func() error {
		out, denial := admin.run("", why...)
		if advice := regexp.MustCompile("millstream (acl allow [^`\n]*)").FindStringSubmatch(out.results + out.notes); advice != nil {
			return errors.Join(denial, admin.do(strings.Fields(advice[1])...))
		}
		return denial
	})
}

var _ = addEvent(event{
	name: "password", title: "A user's password changes", group: changes,
	effect: "New connections need the new password. Queries and connectors run as their owner without one.",
	remedy: "Restart the user's programs with the new password.",
	meanwhile: func(c *cell) error {
		if err := c.place.do("topic", "ls"); !matches("password", fmt.Sprint(err)) {
			return fmt.Errorf("the old password is not rejected: %v", err)
		}
		return nil
	},
	begin: func(w *world) func() {
		newPassword := func(c *cell) string { return c.place.secret() + " again" }
		w.each(func(c *cell) error {
			return retry(w.ctx, func() error {
				_, err := w.admin.run(newPassword(c)+"\n", "user", "passwd", c.place.name)
				return err
			})
		})
		w.awaitLoad(10)
		return func() {
			w.each(func(c *cell) error {
				c.stop()
				c.place.password.Store(newPassword(c))
				return c.start()
			})
		}
	},
})
