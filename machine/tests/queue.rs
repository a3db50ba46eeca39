//! A `Queue` acts like a `VecDeque`.

use std::collections::VecDeque;

use quorate_machine::{Queue, Rng};

#[test]
fn a_queue_has_the_items_of_a_deque_after_the_same_calls() {
    let mut rng = Rng::new(1);
    let mut queue = Queue::default();
    let mut model = VecDeque::new();

    for item in 0..2_000_u64 {
        match rng.below(20) {
            0..8 => {
                queue.push(item);
                model.push_back(item);
            }
            8..15 => assert_eq!(queue.pop_if(|_| true), model.pop_front()),
            15..18 => {
                let place = usize::try_from(rng.below(model.len() as u64 + 1)).unwrap();
                queue.insert(place, item);
                model.insert(place, item);
            }
            18 => {
                queue.retain(|item| item % 3 != 0);
                model.retain(|item| item % 3 != 0);
            }
            _ => {
                queue.clear();
                model.clear();
            }
        }

        assert_eq!(queue.pop_if(|_| false), None);
        assert_eq!((queue.len(), queue.is_empty()), (model.len(), model.is_empty()));
        assert_eq!(queue.first_mut(), model.front_mut());
        assert_eq!(model, &*queue);
    }
}
