//! Draws messages as arrows that avoid the dots of other events.

/// A position in pixels.
#[derive(Clone, Copy, Debug)]
pub(super) struct Point {
    pub(super) x: f64,
    pub(super) y: f64,
}

/// An arrow. In the middle it is `bend` pixels away from the straight line.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrow {
    from: Point,
    to: Point,
    bend: f64,
}

/// The `d` attributes of the two SVG paths of an arrow.
pub(super) struct ArrowPaths {
    pub(super) line: String,
    pub(super) head: String,
}

/// The bends to try, smallest first.
const BENDS: [f64; 7] = [0.0, 10.0, -10.0, 20.0, -20.0, 36.0, -36.0];
/// The least distance between an arrow and the centre of another event's dot.
const CLEARANCE: f64 = 8.0;

impl Arrow {
    /// Takes the smallest bend that avoids all dots, or else the one that stays farthest from them.
    pub(super) fn avoiding(from: Point, to: Point, dots: &(impl Iterator<Item = Point> + Clone)) -> Self {
        let mut best = Self { from, to, bend: 0.0 };
        let mut best_distance = f64::NEG_INFINITY;
        for bend in BENDS {
            let arrow = Self { from, to, bend };
            let distance = dots.clone().map(|dot| arrow.distance(dot)).fold(f64::INFINITY, f64::min);
            if distance >= CLEARANCE {
                return arrow;
            }
            if distance > best_distance {
                best = arrow;
                best_distance = distance;
            }
        }

        best
    }

    /// Unit vectors along the straight line and across it.
    fn axes(self) -> (Point, Point) {
        let x = self.to.x - self.from.x;
        let y = self.to.y - self.from.y;
        let length = x.hypot(y).max(1.0);
        let along = Point { x: x / length, y: y / length };
        (along, Point { x: -along.y, y: along.x })
    }

    /// The distance between a dot and the arrow, measured across the straight line.
    fn distance(self, dot: Point) -> f64 {
        let (along, normal) = self.axes();
        let x = dot.x - self.from.x;
        let y = dot.y - self.from.y;
        let length = (self.to.x - self.from.x).hypot(self.to.y - self.from.y).max(1.0);
        // How far along the line the dot is: 0 at the start, and 1 at the end.
        let fraction = (x * along.x + y * along.y) / length;
        if !(0.0..=1.0).contains(&fraction) {
            return f64::INFINITY;
        }

        // The arrow is a parabola whose middle is at `bend`.
        let bent = 4.0 * fraction * (1.0 - fraction) * self.bend;
        (x * normal.x + y * normal.y - bent).abs()
    }

    /// Returns the SVG paths. The tip is `gap` pixels from the end.
    pub(super) fn paths(self, gap: f64, head_length: f64) -> ArrowPaths {
        let (_, normal) = self.axes();
        let Self { from, to, bend } = self;
        let middle_x = f64::midpoint(from.x, to.x);
        let middle_y = f64::midpoint(from.y, to.y);

        // The middle of a quadratic Bézier curve lies halfway to its control point.
        let control = Point { x: middle_x + normal.x * bend * 2.0, y: middle_y + normal.y * bend * 2.0 };

        // The head points in the direction in which the curve ends.
        let (along, normal) = Self { from: control, to, bend: 0.0 }.axes();
        let before_end = |pixels: f64| Point { x: to.x - along.x * pixels, y: to.y - along.y * pixels };
        let tip = before_end(gap);
        let base = before_end(gap + head_length);
        let half_width = head_length / 2.0;

        let curve = if bend == 0.0 { "L".to_owned() } else { format!("Q{:.1} {:.1} ", control.x, control.y) };
        let line = format!("M{:.1} {:.1}{curve}{:.1} {:.1}", from.x, from.y, base.x, base.y);
        let head = format!(
            "M{:.1} {:.1}L{:.1} {:.1}L{:.1} {:.1}Z",
            tip.x,
            tip.y,
            base.x + normal.x * half_width,
            base.y + normal.y * half_width,
            base.x - normal.x * half_width,
            base.y - normal.y * half_width
        );
        ArrowPaths { line, head }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_arrow_bends_only_if_a_dot_is_in_its_way() {
        let from = Point { x: 0.0, y: 0.0 };
        let to = Point { x: 200.0, y: 40.0 };
        let free = Arrow::avoiding(from, to, &[Point { x: 100.0, y: 60.0 }].into_iter());
        // `Q` begins a curve in an SVG path.
        assert_eq!(free.paths(0.0, 6.0).line.find('Q'), None);

        let dot = Point { x: 100.0, y: 20.0 };
        let bent = Arrow::avoiding(from, to, &[dot].into_iter());
        assert!(bent.distance(dot) >= CLEARANCE);
        assert!(bent.paths(0.0, 6.0).line.contains('Q'));
    }
}
