package browser

import (
	"mime"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/chromedp"
)

// serveFromDisk gives the tab the modules and styles of a folder, so that an edit needs no new binary. index.html, and with it the
// content security policy, still comes from the node.
func (b *tab) serveFromDisk(folder string, listeners *sync.WaitGroup) {
	requests := chromedp.Events(b.ctx, fetch.RequestPaused)
	_, err := chromedp.Call(b.ctx, fetch.Enable, fetch.EnableParams{Patterns: []*fetch.RequestPattern{{URLPattern: "*/console/*.*"}}})
	check(b.t, err)
	listeners.Go(func() {
		for r, err := range requests {
			if err != nil {
				return
			}
			_, name, _ := strings.Cut(r.Request.URL, "/console/")
			response := fetch.FulfillRequestParams{
				RequestID: r.RequestID, ResponseCode: http.StatusOK,
				ResponseHeaders: []*fetch.HeaderEntry{{Name: "Content-Type", Value: mime.TypeByExtension(filepath.Ext(name))}},
			}
			if response.Body, err = os.ReadFile(filepath.Join(folder, name)); err != nil {
				response.ResponseCode = http.StatusNotFound
			}
			_, _ = chromedp.Call(b.ctx, fetch.FulfillRequest, response) // fails if the tab has closed
		}
	})
}
