// Lets porcupine judge a history of `mesh chaos --workload transactions --history <file>`.
//
// All lists are one object, and each transaction or plain call is one operation on it. So the history is strictly
// serializable if that object is linearizable.
//
// Exits with 0 if it is, with 1 if it is not, and with 2 without a verdict.
package main

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// A correct history takes a second or two. To refute one, porcupine tries all orders, and its memory grows meanwhile.
const timeout = 30 * time.Second

// A line of the history. testnet/chaos/workloads/transactions.ts says what the methods take and return.
type record struct {
	ID, Type, Name, Method, Outcome string
	Args                            []json.RawMessage
	Result                          json.RawMessage
	Start, End                      float64
}

// It reads some lists, and appends its ID to others. Lists are numbered.
type transaction struct {
	id      string
	appends []int
	reads   map[int][]string
}

type list struct {
	items []string
	// How many reads have seen exactly these items. Only for `hints`.
	reads int
}

func step(lists []*list, t transaction) (bool, []*list) {
	for n, seen := range t.reads {
		if !slices.Equal(lists[n].items, seen) {
			return false, nil
		}
	}
	next := slices.Clone(lists)
	for n := range t.reads {
		next[n] = &list{lists[n].items, lists[n].reads + 1}
	}
	for _, n := range t.appends {
		next[n] = &list{append(slices.Clip(lists[n].items), t.id), 0}
	}
	return true, next
}

// During a failover, many calls are open, and a wrong guess of the search would show only much later. Lists only
// grow, so an append is a dead end if it contradicts the longest read, or if a read of the present items is still to
// come. Hints only refuse steps, so they cannot make a wrong history pass.
type hints struct {
	longest map[int][]string
	// By list and length.
	reads map[[2]int]int
}

func hintsOf(history []porcupine.Operation) hints {
	h := hints{map[int][]string{}, map[[2]int]int{}}
	for _, operation := range history {
		for n, seen := range operation.Input.(transaction).reads {
			h.reads[[2]int{n, len(seen)}]++
			if len(seen) > len(h.longest[n]) {
				h.longest[n] = seen
			}
		}
	}
	return h
}

func (h hints) isDeadEnd(lists []*list, t transaction) bool {
	return slices.ContainsFunc(t.appends, func(n int) bool {
		at := len(lists[n].items)
		return lists[n].reads < h.reads[[2]int{n, at}] || at < len(h.longest[n]) && h.longest[n][at] != t.id
	})
}

func modelOf(size int, h hints) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return slices.Repeat([]*list{{}}, size) },
		Step: func(state, input, _ any) (bool, any) {
			if h.isDeadEnd(state.([]*list), input.(transaction)) {
				return false, nil
			}
			return step(state.([]*list), input.(transaction))
		},
		Equal: func(a, b any) bool {
			return slices.EqualFunc(a.([]*list), b.([]*list), func(a, b *list) bool {
				return a == b || a.reads == b.reads && slices.Equal(a.items, b.items)
			})
		},
	}
}

// False for a call that must have no effect. If it had one, no operation explains the reads that show it.
func operationOf(r record, numbers map[string]int) (porcupine.Operation, bool) {
	var plan struct {
		Steps     [][2]string
		RollsBack bool
	}
	isPlain := r.Method == "append" || r.Method == "read" || r.Method == "readAtEnd"
	if isPlain {
		plan.Steps = [][2]string{{r.Method, r.Name}}
	} else {
		must(json.Unmarshal(r.Args[0], &plan))
	}
	t := transaction{id: r.ID, reads: map[int][]string{}}
	for _, each := range plan.Steps {
		action, name := each[0], each[1]
		if _, isKnown := numbers[name]; !isKnown {
			numbers[name] = len(numbers)
		}
		if action == "append" {
			t.appends = append(t.appends, numbers[name])
		} else if r.Outcome == "ok" && isPlain {
			t.reads[numbers[name]] = decode[[]string](r.Result)
		} else if r.Outcome == "ok" {
			t.reads[numbers[name]] = decode[map[string][]string](r.Result)[name]
		}
	}
	operation := porcupine.Operation{Input: t, Call: int64(r.Start * 1e6), Return: int64(r.End * 1e6)}
	// It may take effect at any later time. After all reads, that is the same as never.
	if r.Outcome == "unknown" {
		operation.Return = math.MaxInt64
	}
	return operation, r.Outcome != "refused" && !plan.RollsBack
}

func main() {
	if len(os.Args) != 2 {
		must(fmt.Errorf("give the file that mesh chaos --history has written"))
	}
	file, err := os.Open(os.Args[1])
	must(err)
	var history []porcupine.Operation
	numbers, open := map[string]int{}, 0
	for lines := json.NewDecoder(file); lines.More(); {
		var r record
		must(lines.Decode(&r))
		if r.Type != "ChaosSharedList" {
			continue
		}
		if operation, counts := operationOf(r, numbers); counts {
			history = append(history, operation)
			if r.Outcome == "unknown" {
				open++
			}
		}
	}
	if len(history) == open {
		must(fmt.Errorf("the history has no answer of the workload transactions"))
	}
	fmt.Printf("%d operations on %d lists, %d of them with an unknown outcome\n", len(history), len(numbers), open)
	switch porcupine.CheckOperationsTimeout(modelOf(len(numbers), hintsOf(history)), history, timeout) {
	case porcupine.Ok:
		fmt.Println("porcupine: strictly serializable")
	case porcupine.Illegal:
		fmt.Println("porcupine: NOT strictly serializable")
		os.Exit(1)
	default:
		must(fmt.Errorf("porcupine: found no valid order within %v", timeout))
	}
}

func decode[Value any](text json.RawMessage) (value Value) {
	must(json.Unmarshal(text, &value))
	return value
}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
}
