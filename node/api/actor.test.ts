import { describe, expectTypeOf, test } from 'vitest'
import type { ActorRef, DeactivateReason } from './actor.ts'
import { Actor } from './actor.ts'
import type { MeshNode } from './node.ts'

class Account extends Actor<{ cents: number }> {
  override state = { cents: 0 }
  label = 'not a method'
  deposit(cents: number, note?: string): number {
    return this.#add(cents) + (note?.length ?? 0)
  }
  async entries(): Promise<readonly string[]> {
    return []
  }
  _internal(): void {}
  override onActivate(_restored: boolean): void {}
  protected override async onDeactivate(_reason: DeactivateReason): Promise<void> {}
  protected audit(): void {}
  #add(cents: number): number {
    this.state.cents += cents
    return this.state.cents
  }
}

describe('references', () => {
  test('have the public methods, as promises, and nothing else', () => {
    type Ref = ActorRef<Account>
    expectTypeOf<keyof Ref>().toEqualTypeOf<'deposit' | 'entries' | 'watch' | 'with' | 'connect' | 'send'>()
    expectTypeOf<Ref['deposit']>().toEqualTypeOf<(cents: number, note?: string) => Promise<number>>()
    expectTypeOf<Ref['entries']>().toEqualTypeOf<() => Promise<readonly string[]>>()
    expectTypeOf<ReturnType<Ref['with']>>().toEqualTypeOf<ActorRef<Account>>()
  })

  test('wrong arguments, missing methods and private methods are compile errors', () => {
    const errors = (account: ActorRef<Account>, node: MeshNode): unknown[] => [
      // @ts-expect-error a text is no amount
      account.deposit('ten'),
      // @ts-expect-error an argument is missing
      account.deposit(),
      // @ts-expect-error there is one argument too many
      account.deposit(1, 'note', 2),
      // @ts-expect-error there is no such method
      account.withdraw(1),
      // @ts-expect-error an underscore makes it private
      account._internal(),
      // @ts-expect-error protected methods are the actor's own
      account.audit(),
      // @ts-expect-error a field is no method
      account.label,
      // @ts-expect-error the state is the actor's own
      account.state,
      // @ts-expect-error so is its context
      account.context,
      // @ts-expect-error a result is a promise
      account.deposit(1) + 1,
      // @ts-expect-error no such option
      account.with({ patience: 5 }),
      // @ts-expect-error a signal, not its controller
      account.with({ signal: new AbortController() }),
      // @ts-expect-error no actor's class
      node.actor(Date, 'x'),
    ]
    const write = (account: ActorRef<Account>): void => {
      // @ts-expect-error a reference can't be written to
      account.deposit = () => Promise.resolve(1)
    }
    expectTypeOf(errors).toBeFunction()
    expectTypeOf(write).toBeFunction()
  })

  test('results of type any or never stay promises', () => {
    class Log extends Actor<{ lines: string[] }> {
      never(): never {
        throw new Error('never')
      }
      // biome-ignore lint/suspicious/noExplicitAny: what happens to one is tested
      any(): any {}
      either(): Promise<number> | string {
        return ''
      }
    }
    type Ref = ActorRef<Log>
    expectTypeOf<Ref['never']>().toEqualTypeOf<() => Promise<never>>()
    expectTypeOf<ReturnType<Ref['any']>>().resolves.toBeAny()
    expectTypeOf<Ref['either']>().toEqualTypeOf<() => Promise<string | number>>()
  })

  test('references can be types of arguments, results and states, even in circles', () => {
    class Person extends Actor<{
      account: ActorRef<Account> | null
      friends: Map<string, ActorRef<Person>>
    }> {
      befriend(name: string, friend: ActorRef<Person>): ActorRef<Person> {
        this.state.friends.set(name, friend)
        return friend
      }
      async balance(): Promise<number | undefined> {
        return this.state.account?.deposit(0)
      }
    }
    type Ref = ActorRef<Person>
    expectTypeOf<Ref['befriend']>().toEqualTypeOf<(name: string, friend: Ref) => Promise<Ref>>()
    expectTypeOf<Ref['balance']>().toEqualTypeOf<() => Promise<number | undefined>>()
    const errors = (person: Ref, account: ActorRef<Account>): unknown[] => [
      // @ts-expect-error an account is no person
      person.befriend('x', account),
    ]
    expectTypeOf(errors).toBeFunction()
  })

  test('send has the same methods, without results', () => {
    type Send = ActorRef<Account>['send']
    expectTypeOf<keyof Send>().toEqualTypeOf<'deposit' | 'entries'>()
    expectTypeOf<Send['deposit']>().toEqualTypeOf<(cents: number, note?: string) => Promise<void>>()
  })
})

describe('this.schedule', () => {
  test('takes a method by its name, or the method itself with checked arguments', () => {
    class Timed extends Account {
      arm(): void {
        this.schedule.after(1000, 'deposit', 1)
        this.schedule.after(1000, this.deposit, 1)
        this.schedule.every(60_000, this.entries)
        // @ts-expect-error: no such method
        this.schedule.after(1000, 'withdraw', 1)
        // @ts-expect-error: cents are a number
        this.schedule.after(1000, this.deposit, 'one')
        // @ts-expect-error: private
        this.schedule.at(new Date(0), 'audit')
      }
    }
    expectTypeOf<keyof ActorRef<Timed>>().toEqualTypeOf<
      'deposit' | 'entries' | 'arm' | 'watch' | 'with' | 'connect' | 'send'
    >()
  })
})
