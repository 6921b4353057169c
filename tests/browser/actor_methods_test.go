package browser

import (
	"testing"

	"github.com/millstream-io/millstream/tests/counter"
)

// Goal: a user chooses the method of a call, and sees that of each message. Method: the same message for two methods.
func TestActorMethods(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	counter.RunMethods(t, "loyalty", nil, s.Member)
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("actors/loyalty/counter/a")
	b.fill("Message", "7")
	for _, step := range [][2]string{{"add", `"n": 7`}, {"times", "49"}} {
		b.choose("Method", step[0])
		b.press("Send")
		b.sees(".outcome pre", step[1])
		b.sees("[aria-label='Recent messages'] td", "call "+step[0])
	}
	b.picture("actor-methods", 1440, "light")
}
