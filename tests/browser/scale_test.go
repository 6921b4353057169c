package browser

import (
	"fmt"
	"slices"
	"testing"
)

// openingTime is the time in ms from a change of the address until the page has its responses and is laid out.
const openingTime = `new Promise(done => {
	const began = performance.now();
	const poll = () => /Loading …|Reading …/.test(page.textContent) ? requestAnimationFrame(poll) :
		done((document.body.offsetHeight, performance.now() - began));
	addEventListener('hashchange', () => requestAnimationFrame(poll), {once: true});
	location.hash = %s;
})`

// Goal: with 1,000 topics and 10,000 partitions every page has a bounded number of elements, and lists can be searched. Method: a node
// that has them, and 100 groups. With -measure it logs how long each page takes.
func TestManyTopics(t *testing.T) {
	browser, s := startBrowser(t), openShop(t)
	for n := range 997 {
		s.topics(10, fmt.Sprint("topic-", n))
		s.commit(fmt.Sprint("group-", n/10), fmt.Sprint("topic-", n), 10)
	}
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 404") // this node lacks some services
	b.sees("footer", "more are not drawn")
	b.fill("Find in the flow", "topic-777")
	b.sees(".node", "topic-777")
	b.visit("topics")
	b.sees("footer", "1–50 of 1,000")
	b.fill("Find a topic", "-996")
	b.press("topic-996")
	b.sees(".summary", "no records yet")
	b.visit("nodes")
	b.sees("footer", "1–50 of 10,")
	b.fill("Find an actor", "topic-996/9")
	b.sees("td", "topic-996/9")

	pages := []string{"topics/topic-7", "topics/topic-7/history", "topics/topic-7/partitions", "groups/group-7", "apps/order-counts"}
	for _, section := range b.sections() {
		pages = append(pages, section.Path)
	}
	for _, page := range pages {
		first := eval[float64](b, openingTime, "#/"+page)
		if n := eval[int](b, "document.querySelectorAll('*').length"); n > 3000 {
			t.Errorf("%q has %d elements", page, n)
		}
		if *measure {
			b.logTimes(page, first)
		}
	}
}

func (b *tab) logTimes(page string, first float64) {
	var opened, drawn []float64
	for range 5 {
		b.visit("nowhere")
		opened, drawn = append(opened, eval[float64](b, openingTime, "#/"+page)), append(drawn, eval[float64](b, drawingTime))
	}
	b.t.Logf("#/%-28s first %4.0f ms; medians: opened in %4.0f ms, drawn again in %3.0f ms", page, first, median(opened), median(drawn))
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
