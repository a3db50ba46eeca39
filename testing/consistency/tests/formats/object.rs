//! Objects whose kind is selected while the program runs.

use quorate_consistency::{
    Growth, Nondeterministic as _,
    format::{Entry, Kind, Mistake, Object, ObjectKind, ObjectOp, ObjectRet, Recorded as _, Value},
};

/// The name, the argument and the result of an operation that objects of this kind have.
fn sample(kind: ObjectKind) -> (&'static str, Value, Value) {
    let one = Value::Int(1);
    let none = Value::Nil;
    match kind {
        ObjectKind::Register | ObjectKind::CasRegister => ("read", none.clone(), none),
        ObjectKind::MultiRegister => ("read", Value::Map(Vec::new()), Value::Map(Vec::new())),
        ObjectKind::Mutex => ("acquire", none.clone(), none),
        ObjectKind::Queue | ObjectKind::UnorderedQueue => ("enqueue", one.clone(), one),
        ObjectKind::Stack => ("push", one.clone(), one),
        ObjectKind::Kv => ("get", none.clone(), none),
        ObjectKind::List | ObjectKind::Log => ("append", one, Value::Int(0)),
        _ => ("add", one.clone(), one),
    }
}

fn sample_call(object: &Object, kind: ObjectKind) -> (ObjectOp, ObjectRet) {
    let (f, value, returned) = sample(kind);
    let entry = |kind, value| Entry {
        line: 1,
        process: 0,
        kind,
        f: f.to_owned(),
        value,
        key: Some(Value::Text("k".to_owned())),
    };

    let op = object.op(&entry(Kind::Invoke, value)).unwrap();
    let ret = object.ret(&op, &entry(Kind::Ok, returned)).unwrap();
    (op, ret)
}

#[test]
fn an_operation_of_another_kind_of_object_is_never_legal() {
    let objects: Vec<_> = ObjectKind::ALL.map(|kind| (kind, Object::new(kind, None).unwrap())).into();
    let mut rejected = 0;
    for (kind, object) in &objects {
        let (op, ret) = sample_call(object, *kind);
        let state = object.init(&object.key(&op));
        let next_state_count = |object: &Object, op: &ObjectOp, ret: Option<&ObjectRet>| {
            let mut next = Vec::new();
            object.step_all(&state, op, ret, &mut next);
            next.len()
        };

        assert_eq!(next_state_count(object, &op, Some(&ret)), 1, "{kind:?}");
        assert_eq!(next_state_count(object, &op, None), 1, "{kind:?}");
        assert!(object.same(&op, &op), "{kind:?}");
        assert!(object.shown_key(&object.key(&op)).is_some(), "{kind:?}");

        for (other_kind, other) in objects.iter().filter(|(other, _)| other != kind) {
            let (foreign_op, foreign_ret) = sample_call(other, *other_kind);

            // No step is legal if the operation, its result or the state belongs to another kind.
            for ret in [None, Some(&ret), Some(&foreign_ret)] {
                assert_eq!(next_state_count(object, &foreign_op, ret), 0, "{kind:?} {other_kind:?}");
            }
            assert_eq!(next_state_count(object, &op, Some(&foreign_ret)), 0, "{kind:?} {other_kind:?}");
            assert_eq!(next_state_count(other, &op, Some(&ret)), 0, "{kind:?} {other_kind:?}");

            // The hints for the search claim nothing about a foreign operation.
            assert!(!object.same(&op, &foreign_op));
            assert!(!object.is_read_only(&foreign_op, None));
            assert_eq!(object.growth(&foreign_op, Some(&foreign_ret)), Growth::Other);
            assert!(object.may_show(&state, &foreign_op, &foreign_ret));
            assert!(object.may_show_after(&foreign_op, &op, &ret));

            let foreign_key = object.key(&foreign_op);
            assert_eq!(object.shown_key(&foreign_key), None);
            assert_eq!(object.shown(&object.init(&foreign_key)), Value::Nil);
            assert_eq!(object.decide(&foreign_key, &[]), None);
            assert_eq!(object.refused(&foreign_op), None);
            rejected += 1;
        }
    }

    println!("{rejected} pairs of kinds");
    assert_eq!(rejected, objects.len() * (objects.len() - 1));
}

#[test]
fn an_initial_value_of_the_wrong_type_is_rejected() {
    let text = Value::Text("a".to_owned());
    for kind in ObjectKind::ALL {
        assert_eq!(ObjectKind::named(kind.name()), Some(kind));
        assert!(Object::new(kind, None).is_ok());
        let accepted: &[Value] = match kind {
            ObjectKind::Register | ObjectKind::CasRegister => {
                &[Value::Nil, Value::Int(1), text.clone(), Value::Map(Vec::new())]
            }
            ObjectKind::MultiRegister => &[Value::Map(Vec::new())],
            ObjectKind::Counter => &[Value::Nil, Value::Int(1)],
            ObjectKind::Kv => &[Value::Nil, text.clone()],
            _ => &[],
        };

        for init in [Value::Nil, Value::Int(1), text.clone(), Value::Map(Vec::new())] {
            match Object::new(kind, Some(&init)) {
                Ok(_) => assert!(accepted.contains(&init), "{kind:?} {init}"),
                Err(error) => {
                    assert!(!accepted.contains(&init), "{kind:?} {init}");
                    assert_eq!(error.kind, kind);
                    assert!(error.to_string().contains(kind.name()), "{error}");
                }
            }
        }
    }

    assert_eq!(ObjectKind::named("registers"), None);
}

#[test]
fn a_completion_of_another_operation_is_rejected() {
    let [mutex, stack] = [ObjectKind::Mutex, ObjectKind::Stack].map(|kind| Object::new(kind, None).unwrap());
    let (acquire, _) = sample_call(&mutex, ObjectKind::Mutex);
    let entry =
        Entry { line: 1, process: 0, kind: Kind::Ok, f: "pop".to_owned(), value: Value::Nil, key: None };
    assert_eq!(stack.ret(&acquire, &entry), Err(Mistake::OtherOperation));
}
